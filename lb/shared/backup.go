package shared

import (
	"context"
	"fmt"
	"iter"

	"srsx/fsm"
	"srsx/lb"
)

// ErrForeign refuses items that would mix two fleets. It matches [lb.ErrConflict].
var ErrForeign = fmt.Errorf("%w: the shared configuration and stream keys are those of another fleet", lb.ErrConflict)

// ItemsOf returns the items of a backup that a restore merges into this fleet's. A fleet without any
// of its own becomes their new home. It returns [ErrForeign] for the backup of another fleet.
func (s *Store) ItemsOf(ctx context.Context, backup *fsm.State) (fsm.Tables, error) {
	schema := s.config.Schema
	items := backup.Tables()

	log, err := s.joinedLog(ctx)
	if err != nil {
		return items, err
	}

	known, logged := s.both()
	cluster, founded := backup.Cluster()
	isOfThisLog := founded && cluster.ID == logged.id && len(homesOf(items)) == 0
	if isOfThisLog || schema.isBlank(items) || isSeededFrom(known, items) || schema.continues(known, items) {
		return items, nil
	}
	if !schema.isPreparedFor(known, items) {
		return items, ErrForeign
	}

	adopted := fsm.NewTables()
	for item := range schema.portable(items) {
		adopted.Merge(item)
	}
	adopted.Merge(s.newHome(logged, items, log.Now()))

	return adopted, nil
}

// ForeignItems returns the items of another fleet that this one takes at the operator's request. They add
// rows, and delete only those that both have from a common past. The fleets keep their identities.
func (s *Store) ForeignItems(items fsm.Tables) fsm.Tables {
	known := s.Tables()
	taken := fsm.NewTables()

	for item := range s.config.Schema.portable(items) {
		table := s.config.Schema.table(item.Table)
		if table.Name == homeTable || table.Exempts {
			continue
		}

		isNew := known.LastRevision(item.Table, item.Key) == 0
		deletesCommonRow := item.Value == "" && table.Fingerprint != nil
		if isNew || deletesCommonRow {
			taken.Merge(item)
		}
	}

	return taken
}

// portable yields the items that keep their meaning in another log.
func (schema Schema) portable(tables fsm.Tables) iter.Seq[fsm.Item] {
	return func(yield func(fsm.Item) bool) {
		for item := range tables.All() {
			if !schema.IsLocal(item.Table) && !yield(item) {
				return
			}
		}
	}
}
