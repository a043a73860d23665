package shared

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

const (
	batchSize   = 1000            // commands in one proposal
	joinTimeout = 5 * time.Second // for which a write waits for [Store.Join]
)

var errStarting = undecided(errors.New("the peer is starting"))

// undecidedError matches [lb.ErrUndecided], whose own text is about placements.
type undecidedError struct {
	effect string
	cause  error
}

func (e undecidedError) Error() string   { return e.effect + ": " + e.cause.Error() }
func (e undecidedError) Unwrap() []error { return []error{e.cause, lb.ErrUndecided} }

func undecided(cause error) error {
	return undecidedError{"the change may not be in force, so repeat it", cause}
}

// joinedLog returns the log, once all items of this peer are known to belong to its fleet.
func (s *Store) joinedLog(ctx context.Context) (Log, error) {
	log := s.log.Load()
	if log == nil {
		return nil, errStarting
	}

	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	if receive(ctx, s.joined) {
		return *log, s.CheckFleet()
	}

	if err := (*log).Decisive(); err != nil {
		return nil, undecided(err)
	}

	return nil, errStarting
}

// WriteItems implements [lb.Store].
func (s *Store) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	log, err := s.joinedLog(ctx)
	if err != nil {
		return err
	}

	known, logged := s.both()
	now := log.Now()
	write, err := planWrite(known, now, writes)
	if err != nil {
		return err
	}

	var commands []fsm.Command
	restricts := slices.ContainsFunc(writes, func(w lb.ItemWrite) bool { return s.config.Schema.table(w.Table).RestrictsAccess })
	if restricts && len(homesOf(known)) == 0 {
		commands = append(commands, fsm.MergeItem(s.newHome(logged, known, now)))
	}
	commands = append(commands, write)

	results, err := log.Propose(ctx, commands...)
	if err != nil {
		return undecided(err)
	}
	if err := results[len(results)-1].Err; err != nil {
		return fmt.Errorf("%w: %w", lb.ErrConflict, err)
	}

	return s.Commit()
}

// planWrite gives each write a revision near now, and above all earlier ones of its item.
func planWrite(known fsm.Tables, now time.Time, writes []lb.ItemWrite) (*fsm.WriteItems, error) {
	command := &fsm.WriteItems{}
	for _, w := range writes {
		if len(w.Table)+len(w.Key) > fsm.MaxItemKey || len(w.Value) > fsm.MaxItemValue {
			return nil, fmt.Errorf("%w: an item of table %q is too large", lb.ErrLimit, w.Table)
		}

		// The state checks this too, but it may lack a write that this peer knows.
		if current, _ := known.Get(w.Table, w.Key); current.Revision > w.Revision {
			return nil, fmt.Errorf("%w: item of table %q: %w", lb.ErrConflict, w.Table, fsm.ErrStale)
		}

		revision := max(revisionAt(now), w.Revision+1, known.LastRevision(w.Table, w.Key)+1)
		item := fsm.Item{Table: w.Table, Key: w.Key, Value: w.Value, Revision: revision}
		command.Writes = append(command.Writes, fsm.ItemWrite{Item: item, Expect: w.Revision})
	}

	return command, nil
}

func revisionAt(t time.Time) uint64 { return uint64(max(t.UnixMilli(), 0)) }

// offerJob proposes the items that this peer knows and the log lacks.
func (s *Store) offerJob(log Log) jobs.Job {
	return jobs.Job{
		Name: "shared.offer", Wake: s.mayBeLost, Backoff: jobs.Backoff{Min: 500 * time.Millisecond},
		Do: func(ctx context.Context) error { return s.offer(ctx, log) },
	}
}

func (s *Store) offer(ctx context.Context, log Log) error {
	known, logged := s.both()
	if known.Len() == 0 {
		return nil
	}
	if err := log.Decisive(); err != nil {
		return err
	}

	// The identity comes first, so that a peer which joins in the meantime recognises its fleet.
	var identity, others []fsm.Command
	if s.config.Schema.restrictsAccess(known) && len(homesOf(known)) == 0 { // an older release has stored them
		identity = append(identity, fsm.MergeItem(s.newHome(logged, known, log.Now())))
	}
	for item := range logged.tables.Missing(known) {
		if item.Table == homeTable {
			identity = append(identity, fsm.MergeItem(item))
		} else {
			others = append(others, fsm.MergeItem(item))
		}
	}

	return proposeAll(ctx, log, append(identity, others...))
}

func proposeAll(ctx context.Context, log Log, commands []fsm.Command) error {
	for batch := range slices.Chunk(commands, batchSize) {
		if _, err := log.Propose(ctx, batch...); err != nil {
			return err
		}
	}

	return nil
}
