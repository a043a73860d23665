//go:build full

package bench

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// audience is publishers and players whose frames are checked. A lost, repeated, changed or
// misrouted frame fails the benchmark, and so does a connection that ends.
type audience struct {
	ctx     context.Context //nolint:containedctx // ends the clients
	stop    context.CancelFunc
	clients sync.WaitGroup
	frames  []*atomic.Int64 // of each player
}

func newAudience(b *testing.B) *audience {
	b.Helper()
	a := &audience{}
	a.ctx, a.stop = context.WithCancel(b.Context())
	b.Cleanup(a.close)
	return a
}

func (a *audience) close() {
	a.stop()
	a.clients.Wait()
}

// openPublisher returns an encoder whose stream a peer has accepted. It closes when ctx ends.
func openPublisher(ctx context.Context, at *peertest.Peer, name string) (*mediatest.Client, error) {
	c, err := mediatest.Dial(ctx, clientOf(at))
	if err != nil {
		return nil, err
	}
	err = c.Publish(name)
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("publish %s at %s: %w", name, at.Node, err)
	}
	return c, nil
}

// publish sends 25 frames a second.
func (a *audience) publish(b *testing.B, at *peertest.Peer, name string) {
	b.Helper()
	a.clients.Go(func() {
		c, err := openPublisher(a.ctx, at, name)
		if err == nil {
			err = c.Send(a.ctx, mediatest.NewPattern(name))
		}
		if a.ctx.Err() == nil {
			b.Errorf("publisher of %s: %v", name, err)
		}
	})
}

func (a *audience) play(b *testing.B, at *peertest.Peer, name string) {
	b.Helper()
	frames := &atomic.Int64{}
	a.frames = append(a.frames, frames)
	a.clients.Go(func() {
		if err := a.watch(at, name, frames); a.ctx.Err() == nil {
			b.Errorf("player of %s at %s: %v", name, at.Node, err)
		}
	})
}

// watch counts frames until the first error.
func (a *audience) watch(at *peertest.Peer, name string, frames *atomic.Int64) error {
	c, err := mediatest.Dial(a.ctx, clientOf(at))
	if err != nil {
		return err
	}
	defer c.Close()
	err = c.Play(name)
	if err != nil {
		return err
	}
	for want := uint32(0); ; {
		stream, number, err := c.NextFrame()
		if err != nil {
			return err
		}
		if first := frames.Add(1) == 1; stream != name || (!first && number != want) {
			return fmt.Errorf("got frame %d of %s; want frame %d", number, stream, want)
		}
		want = number + 1
	}
}

// awaitFrames waits until each player has received a second of new frames, and returns the total.
func (a *audience) awaitFrames(b *testing.B) (total int64) {
	b.Helper()
	const second = 25 // frames
	before := make([]int64, len(a.frames))
	for i, frames := range a.frames {
		before[i] = frames.Load()
	}
	for i, frames := range a.frames {
		waittest.Within(b, 30*time.Second, "frames at every player", func() bool { return frames.Load() >= before[i]+second })
		total += frames.Load()
	}
	return total
}
