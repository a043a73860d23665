// Package freeze holds media back after the process has stood still, as after SIGSTOP or on a host that swaps.
//
// Origins go on sending meanwhile, so the kernel may have media of a show that this peer has not heard of. Each reader
// of media calls [Await] between a read and its use. That blocks until the peer has checked its viewers.
//
// It cannot notice the pause of a virtual machine whose clock stands still too.
package freeze

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
)

const (
	beatInterval = 500 * time.Millisecond
	// longestGap between two beats is less than the 2.8 s that the next show waits for a silent peer.
	longestGap = 2 * time.Second
)

var process = detector{now: time.Now} //nolint:gochecknoglobals // a freeze stops the whole process

// Review gets the length of a freeze. It must return within seconds, and must not call [Await].
type Review func(length time.Duration)

// Watch has review called after each freeze, until ctx ends.
func Watch(ctx context.Context, review Review) { process.watch(ctx, review) }

// Await blocks while a review is due or running. Otherwise it only reads the clock. The caller must hold no lock that
// the end of a session needs.
func Await() { process.await() }

// Report counts a freeze that the clock has not shown. Only tests know of one.
func Report() { process.freezes.Add(1) }

type detector struct {
	now func() time.Time

	watchers atomic.Int32
	awakeAt  atomic.Int64 // Unix nanoseconds; unlike the monotonic clock, they count while the host sleeps
	freezes  atomic.Int64 // noticed so far
	reviewed atomic.Int64 // of those
	length   atomic.Int64 // of the last one, as a time.Duration

	mu      sync.Mutex       // held during a review, and guards reviews
	reviews map[*Review]bool // several only in tests, whose peers share a process
}

func (d *detector) watch(ctx context.Context, review Review) {
	d.add(&review)
	defer d.remove(&review)

	for jobs.Sleep(ctx, beatInterval) {
		d.awakeAt.Store(d.look())
	}
}

func (d *detector) add(review *Review) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if len(d.reviews) == 0 {
		d.reviews = make(map[*Review]bool)
		d.awakeAt.Store(d.now().UnixNano())
	}

	d.reviews[review] = true
	d.watchers.Add(1)
}

func (d *detector) remove(review *Review) {
	d.mu.Lock()
	defer d.mu.Unlock()

	delete(d.reviews, review)
	d.watchers.Add(-1)
}

// look counts a freeze if the last beat is too old, and returns the time. A step of the clock counts too, which does no harm.
func (d *detector) look() int64 {
	now := d.now().UnixNano()

	if gap := time.Duration(now - d.awakeAt.Load()).Abs(); gap > longestGap {
		d.length.Store(int64(gap))
		d.freezes.Add(1) // first, so that no other reader passes
		d.awakeAt.Store(now)
	}

	return now
}

func (d *detector) await() {
	for d.watchers.Load() > 0 {
		d.look()
		if d.reviewed.Load() == d.freezes.Load() {
			return
		}

		d.review()
	}
}

func (d *detector) review() {
	d.mu.Lock()
	defer d.mu.Unlock()

	freezes := d.freezes.Load()
	if d.reviewed.Load() == freezes { // another reader has done it
		return
	}

	var running sync.WaitGroup
	for review := range d.reviews {
		running.Go(func() { (*review)(time.Duration(d.length.Load())) })
	}
	running.Wait()

	d.reviewed.Store(freezes)
}
