package edge

import (
	"math"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/transport/netloop"
)

type (
	loop      = netloop.Loop[*loopState]
	loopGroup = netloop.Group[*loopState]
)

func newLoopGroup() *loopGroup {
	const viewersPerLoop = 2000
	return &loopGroup{
		NewState:   func() *loopState { return &loopState{fanouts: make(map[fanoutKey]*fanout)} },
		Size:       func(viewers int) int { return min(1+viewers/viewersPerLoop, runtime.GOMAXPROCS(0)) },
		ParkAfter:  100 * time.Millisecond, // longer than the usual gap between segments (ADR 0027)
		SweepEvery: time.Second,
	}
}

// loopState is shared by the outputs of one loop.
type loopState struct {
	mu      sync.Mutex // also guards the fanouts and outputs; lock it before a stream
	fanouts map[fanoutKey]*fanout
	readBuf [4 << 10]byte
	pieces  [][]byte // of the current write
	cursors []cursor // the viewer's position after each piece
}

type fanoutKey struct {
	stream *stream
	format Format
}

// fanout is the viewers on one loop that get identical bytes.
type fanout struct {
	fanoutKey

	loop   *loop
	task   func()      // broadcast, allocated once
	posted atomic.Bool // task is waiting to run
	slots  []slot
}

// slot is the fast path for a viewer that keeps up. Slots are contiguous because the outputs of
// a thousand viewers leave the CPU cache between two segments, which would cost 10 % more.
type slot struct {
	output *output
	at     *segment     // last one written; nil: the viewer is behind, and the output has its cursor
	conn   netloop.Conn // a copy of the output's, for writing
	sent   int          // bytes not yet reported
}

// joinFanout takes over the viewer's cursor. The caller holds the loop state's lock.
func (o *output) joinFanout() {
	s := o.viewer.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	key := fanoutKey{s, o.Format}
	f := o.loop.State.fanouts[key]
	if f == nil {
		f = &fanout{fanoutKey: key, loop: o.loop}
		f.task = f.broadcast
		o.loop.State.fanouts[key] = f
		s.listeners[f] = struct{}{}
	}
	o.fanout = f
	o.index = len(f.slots)
	f.slots = append(f.slots, slot{output: o, conn: o.conn})
	o.pos = o.viewer.pos
	o.viewer.pos = cursor{}
	delete(s.listeners, o.viewer)
}

// remove replaces slot i with the last one. The caller holds the loop state's lock.
func (f *fanout) remove(i int) {
	last := len(f.slots) - 1
	f.slots[i] = f.slots[last]
	f.slots[i].output.index = i
	f.slots = slices.Delete(f.slots, last, last+1)
	if last > 0 {
		return
	}
	delete(f.loop.State.fanouts, f.fanoutKey)
	f.stream.mu.Lock()
	defer f.stream.mu.Unlock()
	delete(f.stream.listeners, f)
}

func (f *fanout) notify() {
	if !f.posted.Swap(true) {
		f.loop.Post(f.task)
	}
}

// broadcast writes the new segments to all viewers.
func (f *fanout) broadcast() {
	defer panics.Recover(f.abort)
	f.posted.Store(false)
	f.stream.mu.Lock()
	bounds := f.stream.bounds()
	f.stream.mu.Unlock()
	data := bounds.latest.encode(f.format)
	// Viewers may come and go between two writes. Going backwards misses none: the last slot
	// fills a gap, and new viewers at the end are up to date.
	for left := math.MaxInt; left > 0; {
		left = f.writeLast(left, bounds, data)
	}
}

// writeLast writes to the last of the first n slots, and returns the number of slots before it.
func (f *fanout) writeLast(n int, b bounds, data []byte) (left int) {
	f.loop.State.mu.Lock()
	defer f.loop.State.mu.Unlock()
	if len(f.slots) == 0 {
		return 0
	}
	left = min(n, len(f.slots)) - 1
	s := &f.slots[left]
	defer panics.Recover(s.output.abort)
	written := s.write(b.latest, data)
	if !written {
		s.leaveFastPath()
		s.output.catchUp(b)
	}
	return left
}

// abort ends all viewers, because their format cannot encode the stream.
func (f *fanout) abort(reason error) {
	f.loop.State.mu.Lock()
	defer f.loop.State.mu.Unlock()
	for len(f.slots) > 0 {
		f.slots[0].output.abort(reason)
	}
}

// write writes next if the viewer lacks nothing else, and reports whether all of it went out.
func (s *slot) write(next *segment, data []byte) bool {
	if s.at == nil || s.at.next.Load() != next || len(data) == 0 {
		return false
	}
	n, _ := s.conn.Write(data) // the slow path gets the error again
	s.sent += n
	s.at = next
	if n < len(data) {
		s.output.unsent = data[n:]
	}
	return n == len(data)
}

func (s *slot) leaveFastPath() {
	if s.at != nil {
		s.output.pos = cursor{at: s.at, headers: s.at.headers}
		s.at = nil
	}
}

func (s *slot) reportSent() {
	if s.sent > 0 {
		s.output.OnSent(s.sent)
		s.sent = 0
	}
}
