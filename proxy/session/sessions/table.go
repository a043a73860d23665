// Package sessions is the table of a peer's open sessions. It lists them, counts their traffic and
// cancels them. It does not know how a session finds its origin.
package sessions

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/tidwall/btree"

	"srsx/lb"
	"srsx/proxy"
)

// Each process counts from a random id, so that ids differ between peers and across restarts.
// They have 16 digits: more than SRS's ids, and still exact in JavaScript.
const minID, maxID = 1e15, 9e15

// orderedEntries hides a B-tree, so that importers do not compile its generic code again.
type orderedEntries interface {
	Set(e *Entry) (replaced *Entry, found bool)
	Delete(e *Entry) (deleted *Entry, found bool)
	Scan(yield func(*Entry) bool)
}

// Table holds the open sessions. It is safe for concurrent use.
type Table struct {
	lastID  atomic.Uint64
	closed  atomic.Bool
	meter   trafficMeter
	history history
	cuts    cutLog

	mu       sync.Mutex // guards the fields below
	byID     map[uint64]*Entry
	byAge    orderedEntries
	byStream index
	senders  index         // the publishers, by stream
	byName   index         // the connected players; see nameOf
	ended    totals        // so that Entry.Count writes nothing that sessions share
	removed  chan struct{} // closed and replaced by Remove
}

// NewTable returns an empty table and registers its metrics.
func NewTable(registerer prometheus.Registerer) *Table {
	t := &Table{
		byID:     make(map[uint64]*Entry),
		byAge:    btree.NewBTreeGOptions(func(a, b *Entry) bool { return compareAge(a, b) < 0 }, btree.Options{NoLocks: true}),
		byStream: make(index),
		senders:  make(index),
		byName:   make(index),
		ended:    make(totals),
		removed:  make(chan struct{}),
	}
	t.lastID.Store(minID + rand.Uint64N(maxID-minID))
	registerer.MustRegister(prometheus.CollectorFunc(t.collect))
	return t
}

// NewID returns an unused session id.
func (t *Table) NewID() uint64 { return t.lastID.Add(1) }

// Add inserts a session. After Close it returns [proxy.ErrShutdown].
func (t *Table) Add(e *Entry) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.IsClosed() {
		return proxy.ErrShutdown
	}
	t.byID[e.ID] = e
	t.updateIndexes(e, index.add)
	t.byAge.Set(e)
	return nil
}

// Remove deletes a session if it is in the table.
func (t *Table) Remove(e *Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byID[e.ID] == nil {
		return
	}
	t.byAge.Delete(e)
	delete(t.byID, e.ID)
	t.updateIndexes(e, index.remove)
	t.ended.add(e, 0)
	close(t.removed)
	t.removed = make(chan struct{})
}

// All returns the open sessions in no order.
func (t *Table) All() []*Entry {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.AppendSeq(make([]*Entry, 0, len(t.byID)), maps.Values(t.byID))
}

// Sessions lists the open sessions, oldest first.
func (t *Table) Sessions() []Info {
	all, _ := t.Oldest(lb.Stream{}, math.MaxInt)
	return all
}

// Oldest lists up to limit open sessions, oldest first, and counts all. A stream that is not zero
// selects its own sessions.
func (t *Table) Oldest(of lb.Stream, limit int) (oldest []Info, total int) {
	var entries []*Entry
	if of.IsZero() {
		t.mu.Lock()
		t.byAge.Scan(func(e *Entry) bool {
			entries = append(entries, e)
			return len(entries) < limit
		})
		total = len(t.byID)
		t.mu.Unlock()
	} else {
		entries = t.OfStream(of)
		slices.SortFunc(entries, compareAge)
		total = len(entries)
	}
	oldest = make([]Info, min(limit, len(entries)))
	for i := range oldest {
		oldest[i] = entries[i].Info()
	}
	return oldest, total
}

// compareAge uses the wall clock, because inherited sessions have no monotonic time.
func compareAge(a, b *Entry) int {
	return cmp.Or(cmp.Compare(a.Started.UnixNano(), b.Started.UnixNano()), cmp.Compare(a.ID, b.ID))
}

// Counts returns the number of open sessions, in total and by origin.
func (t *Table) Counts() (total int, byOrigin map[lb.OriginID]int) {
	all := t.All()
	byOrigin = make(map[lb.OriginID]int)
	for _, e := range all {
		byOrigin[e.Origin().ID]++
	}
	return len(all), byOrigin
}

// StreamCount returns the number of streams that have an open session.
func (t *Table) StreamCount() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.byStream)
}

// Traffic returns each stream's mean rates since the last call, the busiest stream first.
// The caller must not change the result.
func (t *Table) Traffic() []StreamTraffic { return t.meter.read(t.All(), time.Now()) }

// End cancels a session and reports whether it was open.
func (t *Table) End(id uint64, reason error) bool {
	t.mu.Lock()
	e, ok := t.byID[id]
	t.mu.Unlock()
	if ok {
		e.end(reason)
	}
	return ok
}

// Notify passes an event to a session, if it is open.
func (t *Table) Notify(id uint64, event lb.Event) {
	t.mu.Lock()
	e, ok := t.byID[id]
	t.mu.Unlock()
	if ok {
		e.Owner.Notify(event)
	}
}

// Kick is End on behalf of an operator.
func (t *Table) Kick(id uint64) bool { return t.End(id, proxy.ErrKicked) }

// Close refuses new sessions. Open sessions continue.
func (t *Table) Close() { t.closed.Store(true) }

// IsClosed reports whether Close was called.
func (t *Table) IsClosed() bool { return t.closed.Load() }

// CloseAll refuses new sessions and cancels the open ones. It does not wait for them.
func (t *Table) CloseAll(reason error) {
	t.Close()
	for _, e := range t.All() {
		e.Cancel(reason)
	}
}

// Wait blocks until no session is open or ctx ends. Call Close first.
func (t *Table) Wait(ctx context.Context) error {
	return t.await(ctx, func() int { return len(t.byID) })
}

// AwaitEnd blocks until a session has left the table or ctx ends.
func (t *Table) AwaitEnd(ctx context.Context, id uint64) error {
	return t.await(ctx, func() int {
		if t.byID[id] == nil {
			return 0
		}

		return 1
	})
}

// await waits until countOpen, which runs under t.mu, returns 0.
func (t *Table) await(ctx context.Context, countOpen func() int) error {
	for {
		t.mu.Lock()
		open := countOpen()
		removed := t.removed
		t.mu.Unlock()
		if open == 0 {
			return nil
		}
		select {
		case <-removed:
		case <-ctx.Done():
			return fmt.Errorf("%d sessions still open: %w", open, context.Cause(ctx))
		}
	}
}

func (t *Table) collect(metrics chan<- prometheus.Metric) { t.totals().export(metrics) }

// totals sums the open and the ended sessions.
func (t *Table) totals() totals {
	t.mu.Lock()
	sum := maps.Clone(t.ended)
	for _, e := range t.byID {
		sum.add(e, 1)
	}
	t.mu.Unlock()
	return sum
}
