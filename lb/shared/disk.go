package shared

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

// Disk keeps a peer's items across restarts. It is labelled with the owner and the address of their log.
// Only HasAside and ReadAside may run concurrently with other calls.
type Disk interface {
	// Load returns what the previous run has saved. The address is empty if its release saved none.
	Load() (items fsm.Tables, owner, address string, err error)
	// Poll returns what another process has saved, and whether that may have changed since the last call.
	Poll() (items fsm.Tables, changed bool, err error)
	// Label sets the owner and the address for the following writes.
	Label(owner, address string)
	// Append makes the changed items durable. all includes them.
	Append(changed []fsm.Item, all fsm.Tables) error
	// Rewrite replaces the saved items.
	Rewrite(all fsm.Tables) error
	// Path names the file of the items.
	Path() string

	// SetAside moves the saved items to another file. HasAside reports whether that still exists.
	SetAside() error
	HasAside() (path string, exists bool)
	ReadAside() (fsm.Tables, error)
}

// changes is what the disk lacks.
type changes struct {
	items   []fsm.Item
	rewrite bool // appending the items is not enough
}

func (c changes) isEmpty() bool { return len(c.items) == 0 && !c.rewrite }

type saver struct {
	disk Disk // nil: none

	mu     sync.Mutex // held during a write
	closed bool
}

// Save implements [lb.Store]. Concurrent callers share a write.
func (s *Store) Save() error {
	s.saver.mu.Lock()
	defer s.saver.mu.Unlock()

	if s.saver.closed {
		return lb.ErrClosed
	}

	unsaved, all, err := s.takeUnsaved()
	if err != nil || unsaved.isEmpty() || s.saver.disk == nil {
		return err
	}

	if unsaved.rewrite {
		err = s.saver.disk.Rewrite(all)
	} else {
		err = s.saver.disk.Append(unsaved.items, all)
	}

	if err != nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.unsaved.rewrite = true
	}

	return err
}

// takeUnsaved fails while the disk may have the items of another fleet.
func (s *Store) takeUnsaved() (unsaved changes, all fsm.Tables, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.brought != nil && !s.unsaved.isEmpty() {
		return unsaved, all, errStarting
	}

	unsaved = s.unsaved
	s.unsaved = changes{}

	return unsaved, s.Tables(), nil
}

// Commit implements [lb.Store].
func (s *Store) Commit() error {
	if s.config.Backend != Memory { // the log has a copy
		return nil
	}

	if err := s.Save(); err != nil {
		return undecidedError{"the change is in force, but a restart would lose it", err}
	}

	return nil
}

// saveJob saves each change.
func (s *Store) saveJob() jobs.Job {
	save := func(ctx context.Context) error {
		err := s.Save()
		if err != nil {
			s.config.Log.ErrorContext(ctx, "shared configuration and stream keys not saved", "err", err)
		}

		return err
	}

	return jobs.Job{Name: "shared.save", Wake: s.mustSave, Backoff: jobs.Backoff{Min: 10 * time.Second}, Do: save}
}

// Close saves for the last time. The successor of a hot restart then owns the disk.
func (s *Store) Close() error {
	err := s.Save()

	s.saver.mu.Lock()
	defer s.saver.mu.Unlock()
	s.saver.closed = true

	return err
}

// FollowDisk takes the deletions that another process saves, until ctx ends. Revocations then still reach the
// sessions of a process that has lost its successor. Call it after Close, for a store with a disk.
func (s *Store) FollowDisk(ctx context.Context) {
	jobs.Run(ctx, jobs.Job{Name: "shared.follow-disk", Every: time.Second, AtStart: true, Do: s.takeDeletions})
}

func (s *Store) takeDeletions(context.Context) error {
	saved, changed, err := s.saver.disk.Poll()
	if err != nil || !changed { // the process that owns the disk reports its faults
		return err
	}

	var tombstones []fsm.Item
	known := s.Tables()
	for item := range known.Missing(saved) {
		if _, exists := known.Get(item.Table, item.Key); exists && item.Value == "" {
			tombstones = append(tombstones, item)
		}
	}

	s.mu.Lock()
	s.learn(slices.Values(tombstones))
	s.mu.Unlock()

	return nil
}

// ForSuccessor returns the items that the next process needs besides the disk. Call it after Close.
func (s *Store) ForSuccessor() fsm.Tables {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.saver.disk == nil || !s.unsaved.isEmpty() {
		return s.known.Copy()
	}

	// The disk has all items, so the state needs only the identity of their fleet.
	homes := fsm.NewTables()
	for _, home := range homesOf(s.known) {
		homes.Merge(home)
	}

	return homes
}
