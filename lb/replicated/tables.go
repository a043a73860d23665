package replicated

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// knownItems has the newest write of every item that this peer has seen. That is usually what the
// state has. It is more after the log has lost writes, until offerLoop has proposed them again.
type knownItems struct {
	current   atomic.Pointer[fsm.Tables] // a copy of tables for readers
	mayBeLost chan struct{}              // signals that the state may lack some items
	mustSave  chan struct{}              // signals that unsaved has grown

	mu       sync.Mutex
	tables   fsm.Tables
	unsaved  []fsm.Item
	watchers map[string]chan struct{} // by table
}

func newKnownItems() *knownItems {
	k := &knownItems{
		tables: fsm.NewTables(), watchers: make(map[string]chan struct{}),
		mayBeLost: make(chan struct{}, 1), mustSave: make(chan struct{}, 1),
	}
	k.current.Store(new(fsm.NewTables()))
	return k
}

// learn makes the newer ones among the items visible, all at once.
func (k *knownItems) learn(items []fsm.Item) {
	if len(items) == 0 {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	var newer []fsm.Item
	for _, item := range items {
		if k.tables.Merge(item) {
			newer = append(newer, item)
		}
	}
	k.current.Store(new(k.tables.Copy()))
	k.unsaved = append(k.unsaved, newer...)
	signal(k.mustSave)
	for _, item := range newer {
		if watcher, ok := k.watchers[item.Table]; ok {
			close(watcher)
			delete(k.watchers, item.Table)
		}
	}
}

func (k *knownItems) takeUnsaved() []fsm.Item {
	k.mu.Lock()
	defer k.mu.Unlock()
	unsaved := k.unsaved
	k.unsaved = nil
	return unsaved
}

// applied learns the items that a log entry has written.
func (k *knownItems) applied(results []fsm.Result) {
	var items []fsm.Item
	for i := range results {
		for _, change := range results[i].Changes {
			if change.Kind == fsm.ItemChanged {
				items = append(items, *change.Item)
			}
		}
	}
	k.learn(items)
}

// restored learns the items of a state that has replaced the previous one.
func (k *knownItems) restored(s *fsm.State) {
	k.learn(slices.Collect(k.current.Load().Missing(s.Tables())))
	signal(k.mayBeLost)
}

// Tables implements lb.Store.
func (b *Balancer) Tables() lb.Tables { return *b.items.current.Load() }

// WatchTable implements lb.Store.
func (b *Balancer) WatchTable(table string) <-chan struct{} {
	k := b.items
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.watchers[table] == nil {
		k.watchers[table] = make(chan struct{})
	}
	return k.watchers[table]
}

// AllReadTables implements lb.Store.
func (b *Balancer) AllReadTables() error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}
	if node.CommonVersion() >= fsm.TablesVersion {
		return nil
	}
	if err := node.Decisive(); err != nil { // the members' versions are then unknown
		return undecided(err)
	}
	return lb.ErrOlderPeers
}

// mayWriteItems returns nil if an item in the log would stop no member that can follow the log now.
func (b *Balancer) mayWriteItems() error {
	if b.snapshot.Load().Tables().Len() > 0 {
		return nil
	}
	return b.AllReadTables()
}

// WriteItems implements lb.Store.
func (b *Balancer) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	node, err := b.runningNode()
	if err != nil {
		return err
	}
	err = b.mayWriteItems()
	if err != nil {
		return err
	}
	known := b.Tables()
	now := uint64(max(node.Now().UnixMilli(), 0))
	command := &fsm.WriteItems{}
	for _, w := range writes {
		if len(w.Table)+len(w.Key) > fsm.MaxItemKey || len(w.Value) > fsm.MaxItemValue {
			return fmt.Errorf("%w: an item of table %q is too large", lb.ErrLimit, w.Table)
		}
		// The state checks this too, but it may lack a write that this peer knows.
		if current, _ := known.Get(w.Table, w.Key); current.Revision > w.Revision {
			return translate(fmt.Errorf("item of table %q: %w", w.Table, fsm.ErrStale))
		}
		revision := max(now, w.Revision+1, known.LastRevision(w.Table, w.Key)+1)
		item := fsm.Item{Table: w.Table, Key: w.Key, Value: w.Value, Revision: revision}
		command.Writes = append(command.Writes, fsm.ItemWrite{Item: item, Expect: w.Revision})
	}
	err = proposeOne(ctx, node, command)
	if err != nil || b.standalone == nil {
		return err
	}
	if err := b.SaveItems(); err != nil { // a single peer has no other copy
		return undecided(fmt.Errorf("the change is in force, but a restart would lose it: %w", err))
	}
	return nil
}

// offerLoop proposes the items that this peer knows and the log lacks, until ctx ends.
func (b *Balancer) offerLoop(ctx context.Context, node Node) {
	const retryAfter = 500 * time.Millisecond
	for wait(ctx, b, b.items.mayBeLost) {
		for b.offerItems(ctx, node) != nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(retryAfter):
			}
		}
	}
}

func (b *Balancer) offerItems(ctx context.Context, node Node) error {
	known := b.Tables() // before the state, which has then applied all that the log gave to known
	if known.Len() == 0 {
		return nil
	}
	if err := node.Decisive(); err != nil {
		return err
	}
	commands := b.snapshot.Load().Tables().MergeCommands(known)
	if len(commands) == 0 {
		return nil
	}
	if err := b.mayWriteItems(); err != nil {
		return err
	}
	return proposeAll(ctx, node, commands)
}
