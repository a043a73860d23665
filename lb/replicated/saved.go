package replicated

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
)

// Disk keeps a peer's items across restarts.
type Disk interface {
	// Save makes the changed items durable. all includes them.
	Save(changed []fsm.Item, all fsm.Tables) error
}

// itemSaver writes the known items to the disk.
type itemSaver struct {
	mu     sync.Mutex // held during a write
	disk   Disk       // nil: none, or closed
	failed []fsm.Item // of the writes that have failed
}

// KeepItemsOn makes b save its items. saved are those of the previous run: they are in force at
// once, and b proposes those that the log lacks.
func (b *Balancer) KeepItemsOn(disk Disk, saved fsm.Tables) {
	b.saver.mu.Lock()
	defer b.saver.mu.Unlock()
	b.saver.disk = disk
	b.AddItems(saved)
	b.items.takeUnsaved()
	b.saver.failed = slices.Collect(saved.Missing(b.Tables()))
	signal(b.items.mustSave)
}

// AddItems puts the newer ones among some items in force, and proposes them in the background.
func (b *Balancer) AddItems(tables fsm.Tables) {
	b.items.learn(slices.Collect(tables.All()))
	signal(b.items.mayBeLost)
}

// SaveItems returns when the disk has all items that are known now. Concurrent callers share a write.
func (b *Balancer) SaveItems() error {
	s := &b.saver
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := append(s.failed, b.items.takeUnsaved()...) //nolint:gocritic // s.failed is replaced below
	s.failed = nil
	if s.disk == nil || len(changed) == 0 {
		return nil
	}
	err := s.disk.Save(changed, b.Tables())
	if err != nil {
		s.failed = changed
	}
	return err
}

// saveLoop saves each change until ctx ends.
func (b *Balancer) saveLoop(ctx context.Context) {
	const retryAfter = 10 * time.Second
	retry := time.AfterFunc(retryAfter, func() { signal(b.items.mustSave) })
	retry.Stop()
	defer retry.Stop()
	for wait(ctx, b, b.items.mustSave) {
		err := b.SaveItems()
		if err == nil {
			continue
		}
		retry.Reset(retryAfter)
		if b.config.Log != nil {
			b.config.Log.ErrorContext(ctx, "shared configuration and stream keys not saved", "err", err)
		}
	}
}

// stopSaving saves for the last time. The successor of a hot restart then owns the file.
func (b *Balancer) stopSaving() error {
	err := b.SaveItems()
	b.saver.mu.Lock()
	defer b.saver.mu.Unlock()
	b.saver.disk = nil
	return err
}
