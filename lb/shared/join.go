package shared

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"srsx/fsm"
	"srsx/lb/jobs"
)

// brought is what a peer has saved in its previous run.
type brought struct {
	items   fsm.Tables
	owner   string
	address string // empty: an older release has saved the items
	moved   bool   // the peer's settings now name another log
}

// verdict is what becomes of the items that a peer has brought.
type verdict int

const (
	merge    verdict = iota // they belong to the log's fleet
	adopt                   // the log has no fleet, and becomes their new home
	setAside                // the peer has come to another fleet
	refuse                  // another fleet has come to the peer's log
)

// writeBackWait is how long the peers of a flushed Redis get to write their items back, before a peer from
// elsewhere takes that log for a new one.
const writeBackWait = time.Second

// Open returns a store with the items on a disk. They are in force at once, unless the peer has moved to
// another log. They reach the log only after [Store.Join].
func Open(config Config, disk Disk) (*Store, error) {
	items, owner, address, err := disk.Load()
	if err != nil {
		return nil, err
	}

	s := newStore(config)
	s.saver.disk = disk
	disk.Label(s.owner(), s.address())
	if items.Len() == 0 {
		close(s.joined)
		return s, nil
	}

	moved := owner != s.owner() || (address != "" && address != s.address())
	s.brought = &brought{items: items, owner: owner, address: address, moved: moved}
	if !moved {
		s.replace(items)
	}

	return s, nil
}

// owner names the cluster as all releases do in their files.
func (s *Store) owner() string {
	if s.config.Backend == Memory {
		return string(Memory)
	}

	return string(s.config.Backend) + " " + s.config.Cluster
}

func (s *Store) address() string { return cmp.Or(s.config.Address, s.owner()) }

// HasMoved reports whether the peer has items from another log, which wait for [Store.Join].
func (s *Store) HasMoved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.brought != nil && s.brought.moved
}

// Join decides whether the items from the disk belong to the log's fleet. Call it once, when the peer has
// caught up with the log. After an error the peer must stop.
func (s *Store) Join(ctx context.Context) error {
	s.mu.Lock()
	b := s.brought
	s.mu.Unlock()
	if b == nil {
		s.awaitWriteBack(ctx)
		return nil
	}

	v := s.judge(b)
	if v == adopt && s.config.Backend == Redis {
		if !jobs.Sleep(ctx, writeBackWait) {
			return nil
		}
		v = s.judge(b)
	}

	if v == refuse {
		return fmt.Errorf("%s now has the shared configuration and stream keys of another fleet, so this peer would lose its own. "+
			"Check the Redis settings of all peers, or move %s away to join that fleet", s.address(), s.saver.disk.Path())
	}

	if v == setAside && s.config.Schema.restrictsAccess(b.items) {
		if err := s.saver.disk.SetAside(); err != nil {
			return err
		}
	}

	s.settle(b, v)
	s.logVerdict(ctx, b, v)

	return nil
}

// awaitWriteBack keeps a peer with an empty disk from taking a flushed Redis for one without rules. The other
// peers can write theirs back only after the log has been founded again.
func (s *Store) awaitWriteBack(ctx context.Context) {
	_, logged := s.both()
	if s.config.Backend == Redis && logged.founded.After(s.started) {
		jobs.Sleep(ctx, writeBackWait)
	}
}

func (s *Store) judge(b *brought) verdict {
	schema := s.config.Schema
	_, logged := s.both()

	isOwnLog := s.config.Backend == Memory || hasHome(b.items, logged.id)
	if !b.moved && (isOwnLog || schema.isBlank(b.items)) {
		return merge
	}
	if !b.moved && s.isTakenFrom(b.items, logged) {
		return refuse
	}
	if schema.isBlank(logged.tables) {
		return s.judgeAtBlankLog(b, logged)
	}
	if schema.continues(logged.tables, b.items) {
		return merge
	}
	if !b.moved && s.config.Backend == Redis {
		return s.judgeAtSameRedis(b, logged)
	}

	return setAside
}

// judgeAtBlankLog keeps the items out of a fleet that already runs, because it may have its rules in its
// peers' files. The exception is a single peer that grows into a cluster.
func (s *Store) judgeAtBlankLog(b *brought, logged logState) verdict {
	mayHaveLostThem := s.config.Backend == Redis || b.address == ""
	if !b.moved && mayHaveLostThem {
		return merge
	}

	isNew := logged.id == "" || logged.founded.After(s.started)
	if isNew || b.owner == string(Memory) {
		return adopt
	}

	return setAside
}

// judgeAtSameRedis allows for a flush, after which a peer with an old or empty disk was the first to write.
func (s *Store) judgeAtSameRedis(b *brought, logged logState) verdict {
	schema := s.config.Schema
	if schema.areRelated(logged.tables, b.items) {
		return merge
	}
	if b.address == "" { // the peer may have moved
		return setAside
	}

	homes := homesOf(logged.tables)
	if len(homes) == 0 || homes[0].Revision > schema.lastChange(b.items) {
		return merge
	}

	return refuse
}

// settle puts a verdict in force, and lets the store write.
func (s *Store) settle(b *brought, v verdict) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if v == adopt && !s.config.Schema.isBlank(b.items) {
		home := s.newHome(s.logged, b.items, time.Now())
		home.Value += broughtMark
		b.items.Merge(home)
	}

	isInForce := v == merge && !b.moved
	if v == setAside {
		s.replace(s.logged.tables)
	} else if !isInForce {
		s.learn(s.config.Schema.portable(b.items))
	}

	if !isInForce || b.address == "" {
		s.unsaved.rewrite = true
	}
	s.brought = nil
	close(s.joined)
	jobs.Signal(s.mustSave)
	jobs.Signal(s.mayBeLost)
}

func (s *Store) logVerdict(ctx context.Context, b *brought, v verdict) {
	if !s.config.Schema.restrictsAccess(b.items) {
		return
	}

	from := cmp.Or(b.address, b.owner)
	if v == adopt {
		s.config.Log.WarnContext(ctx, "the cluster has no shared configuration or stream keys, and gets this peer's", "were_of", from)
	}
	if v == setAside {
		path, lost := s.SetAside()
		s.config.Log.WarnContext(ctx, "the cluster's shared configuration and stream keys replace this peer's",
			"were_of", from, "kept_in", path, "not_in_force", lost)
	}
}

// SetAside returns the file with the items of another fleet that this peer has brought, and those of their
// restrictions that are not in force. lost is empty if there are none, or the file has been removed.
func (s *Store) SetAside() (path, lost string) {
	if s.saver.disk == nil {
		return "", ""
	}

	path, exists := s.saver.disk.HasAside()
	if !exists {
		s.aside.Store(nil)
		return "", ""
	}

	items := s.aside.Load()
	if items == nil {
		read, err := s.saver.disk.ReadAside()
		if err != nil {
			return path, "unknown (" + err.Error() + ")"
		}

		items = &read
		s.aside.Store(items)
	}

	return path, s.config.Schema.describeLost(*items, s.Tables())
}

// describeLost names the first restrictions of before that after lacks, and counts the others.
func (schema Schema) describeLost(before, after fsm.Tables) string {
	const maxNamed = 5

	var lost []string
	for table, row := range schema.restricting(before) {
		if table.Describe == nil || row.Value == "" {
			continue
		}

		now, _ := after.Get(row.Table, row.Key)
		if text := table.Describe(row); text != "" && now.Value != row.Value {
			lost = append(lost, text)
		}
	}

	if len(lost) > maxNamed {
		return fmt.Sprintf("%s and %d more", strings.Join(lost[:maxNamed], ", "), len(lost)-maxNamed)
	}

	return strings.Join(lost, ", ")
}
