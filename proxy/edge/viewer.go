package edge

import (
	"context"
	"io"
	"slices"
	"sync/atomic"

	"srsx/lb/jobs"
	"srsx/proxy"
)

// Viewer is a subscription to a stream. Use either Next or Serve.
type Viewer struct {
	stream *stream
	paused atomic.Bool // unused on an event loop
	pos    cursor      // guarded by stream.mu, like all below
	closed bool
	cancel context.CancelCauseFunc // interrupts a blocked write; may be nil
	ready  chan struct{}
}

func (v *Viewer) notify() {
	if b := v.stream.bounds(); v.paused.Load() {
		b.hold(&v.pos)
	} else if !b.limitLag(&v.pos) {
		v.pos.at = &segment{} // unpin the stream's segments
		delete(v.stream.listeners, v)
		if v.cancel != nil {
			v.cancel(proxy.ErrSlow)
		}
	}
	v.wake()
}

func (v *Viewer) wake() { jobs.Signal(v.ready) }

// Next waits for messages and returns all that are available. It fails with io.EOF at the end of
// the stream, [proxy.ErrSlow], or the cause of ctx. Only one goroutine may call it.
func (v *Viewer) Next(ctx context.Context) ([]Message, error) {
	for {
		s, err := v.await(ctx)
		if err != nil {
			return nil, err
		}
		batch := slices.Clone(s.messages)
		for s, _ = v.poll(); s != nil; s, _ = v.poll() { // the next call returns the error
			batch = append(batch, s.messages...)
		}
		if len(batch) > 0 {
			return batch, nil
		}
	}
}

func (v *Viewer) await(ctx context.Context) (*segment, error) {
	for {
		if s, err := v.poll(); s != nil || err != nil {
			return s, err
		}
		select {
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		case <-v.ready:
		}
	}
}

// poll returns the next segment, or nil if there is none yet.
func (v *Viewer) poll() (*segment, error) {
	v.stream.mu.Lock()
	defer v.stream.mu.Unlock()

	return v.advance()
}

// advance is poll for a caller that holds the stream's lock.
func (v *Viewer) advance() (*segment, error) {
	switch {
	case v.pos.skips > maxSkips:
		return nil, proxy.ErrSlow
	case v.pos.at.last:
		return nil, io.EOF
	case v.paused.Load() && !v.stream.latest.last:
		return nil, nil
	}
	s := v.pos.next()
	if s == nil && !v.pos.waiting {
		v.pos.skips = 0
	}
	return s, nil
}

// Close ends the subscription. Serve calls it when the output ends.
func (v *Viewer) Close() {
	v.stream.mu.Lock()
	if !v.closed {
		v.closed = true
		v.pos.at = &segment{}
		v.stream.viewers--
		delete(v.stream.listeners, v)
	}
	v.stream.mu.Unlock()
	v.stream.hub.release(v.stream)
}
