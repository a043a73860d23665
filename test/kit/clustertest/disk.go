package clustertest

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/store"
)

// Disk is a peer's store. A test can make its writes hang or fail.
type Disk struct {
	*store.Store
	stalls chan bool
	delay  atomic.Int64 // nanoseconds for each write

	mu   sync.Mutex
	hung chan struct{} // closed when writes resume; nil if they do not hang
	fail error

	failEntries error
}

// stallLimit is how long a write may hang before the peer is fenced.
const stallLimit = 200 * time.Millisecond

func openDisk(dir string) (*Disk, error) {
	d := &Disk{stalls: make(chan bool, 1)}
	s, err := store.Open(dir, store.Options{})
	d.Store = s
	return d, err
}

// Hang blocks writes of entries until release is called.
func (d *Disk) Hang() (release func()) {
	d.mu.Lock()
	defer d.mu.Unlock()
	hung := make(chan struct{})
	d.hung = hung
	return sync.OnceFunc(func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.hung = nil
		close(hung)
	})
}

// Slow makes each write of entries or numbers take that long.
func (d *Disk) Slow(delay time.Duration) { d.delay.Store(int64(delay)) }

// Fail makes all writes fail, until it is called with nil.
func (d *Disk) Fail(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fail = err
}

// FailEntries is like Fail, on a disk that still has room for a term and a vote.
func (d *Disk) FailEntries(err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.failEntries = err
}

// StoreLogs implements raft.LogStore.
func (d *Disk) StoreLogs(entries []*raft.Log) error {
	time.Sleep(time.Duration(d.delay.Load()))
	d.mu.Lock()
	hung := d.hung
	fail := cmp.Or(d.fail, d.failEntries)
	d.mu.Unlock()
	if hung != nil {
		d.hang(hung)
	}
	if fail != nil {
		return fail
	}
	return d.Store.StoreLogs(entries)
}

// Set implements raft.StableStore.
func (d *Disk) Set(key, value []byte) error {
	if err := d.failure(); err != nil {
		return err
	}
	return d.Store.Set(key, value)
}

// SetUint64 implements raft.StableStore.
func (d *Disk) SetUint64(key []byte, value uint64) error {
	time.Sleep(time.Duration(d.delay.Load()))
	if err := d.failure(); err != nil {
		return err
	}
	return d.Store.SetUint64(key, value)
}

func (d *Disk) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fail
}

// hang simulates a blocked write and the watchdog that reports it.
func (d *Disk) hang(until <-chan struct{}) {
	select {
	case <-time.After(stallLimit):
		d.stalls <- true
		<-until
		d.stalls <- false
	case <-until:
	}
}
