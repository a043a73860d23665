package shared

import (
	"context"
	"errors"
	"time"

	"srsx/fsm"
	"srsx/lb/jobs"
)

const (
	firstExpiry    = 10 * time.Second // after the start
	expiryInterval = time.Hour
)

// expireJob removes the expired rows while this peer leads. After a failure the next run tries again.
func (s *Store) expireJob(log Log, leads func() bool) jobs.Job {
	wait := firstExpiry

	expire := func(ctx context.Context) error {
		wait = expiryInterval
		if !leads() {
			return nil
		}

		// The log keeps the time of the fastest clock that has ever led, so both clocks must agree.
		now := time.Now()
		if agreed := log.Now(); agreed.Before(now) {
			now = agreed
		}

		_, logged := s.both()
		err := proposeAll(ctx, log, s.config.Schema.removals(logged.tables, now))

		return errors.Join(err, s.config.Schema.compact(ctx, log, logged.tables, now))
	}

	return jobs.Job{Name: "shared.expire", Next: func() time.Duration { return wait }, Do: expire}
}

// removals returns a command for each expired row. It also removes the rows that depend on it.
func (schema Schema) removals(tables fsm.Tables, now time.Time) (commands []fsm.Command) {
	for _, table := range schema {
		if table.Expiry == nil {
			continue
		}

		for row := range tables.Rows(table.Name) {
			at, dependents := table.Expiry(row)
			if at.IsZero() || at.After(now) {
				continue
			}

			commands = append(commands, removalOf(tables, append(dependents, row)))
		}
	}

	return commands
}

// compact replaces rows by their summaries.
func (schema Schema) compact(ctx context.Context, log Log, tables fsm.Tables, now time.Time) error {
	var removals []fsm.Command
	for _, table := range schema {
		if table.Compact == nil {
			continue
		}

		summaries, needless := table.Compact(tables, now)
		for _, summary := range summaries { // one may be large
			results, err := log.Propose(ctx, fsm.MergeItem(summary))
			if err == nil {
				err = results[0].Err
			}
			if err != nil {
				return err
			}
		}

		for _, rows := range needless {
			removals = append(removals, removalOf(tables, rows))
		}
	}

	return proposeAll(ctx, log, removals)
}

// removalOf returns the command that removes rows, unless they are newer by then than in tables.
func removalOf(tables fsm.Tables, rows []fsm.Item) fsm.Command {
	for i, row := range rows {
		rows[i].Revision = tables.LastRevision(row.Table, row.Key)
	}

	return fsm.RemoveItems(rows...)
}
