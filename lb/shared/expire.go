package shared

import (
	"context"
	"time"

	"srsx/fsm"
)

const (
	firstExpiry    = 10 * time.Second // after the start
	expiryInterval = time.Hour
)

// expireLoop removes the expired rows while this peer leads, until ctx ends.
func (s *Store) expireLoop(ctx context.Context, log Log, leads func() bool) {
	for pause := firstExpiry; receive(ctx, time.After(pause)); pause = expiryInterval {
		if !leads() {
			continue
		}

		// The log keeps the time of the fastest clock that has ever led, so both clocks must agree.
		now := time.Now()
		if agreed := log.Now(); agreed.Before(now) {
			now = agreed
		}

		_, logged := s.both()
		_ = proposeAll(ctx, log, s.config.Schema.removals(logged.tables, now)) // the next pass tries again
	}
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

			for i, d := range dependents {
				dependents[i].Revision = tables.LastRevision(d.Table, d.Key)
			}
			commands = append(commands, fsm.RemoveItems(append(dependents, row)...))
		}
	}

	return commands
}
