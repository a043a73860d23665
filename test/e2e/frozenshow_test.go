//go:build full

package e2e

import (
	"context"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"srsx/proxy/admin/client"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// guest notes the performers whose frames it gets.
type guest struct {
	performers sync.Map
	hasEnded   atomic.Bool
}

func (g *guest) hasSeen(performer string) bool {
	_, found := g.performers.Load(performer)

	return found
}

// startGuest returns when the guest has got a frame of a performer.
func startGuest(t *testing.T, at *peertest.Peer, name, performer string) *guest {
	t.Helper()

	c, err := mediatest.Dial(t.Context(), live(at.RTMP))
	if err == nil {
		err = c.Play(name)
	}
	if err != nil {
		t.Fatal(err)
	}

	g := &guest{}
	go func() {
		defer g.hasEnded.Store(true)

		for {
			of, _, readErr := c.NextFrame()
			if readErr != nil {
				return
			}

			g.performers.Store(of, true)
		}
	}()

	waittest.Eventually(t, "a guest gets "+performer, func() bool { return g.hasSeen(performer) })

	return g
}

// startPerformer publishes frames that have the performer's name. It repeats that while the last show is in the way.
func startPerformer(t *testing.T, at *peertest.Peer, name, performer string) (leave func()) {
	t.Helper()

	var c *mediatest.Client
	waittest.Eventually(t, performer+" is on air", func() bool {
		var err error
		c, err = mediatest.Dial(t.Context(), live(at.RTMP))
		if err != nil {
			return false
		}

		err = c.Publish(name)
		if err != nil {
			c.Close()
		}

		return err == nil
	})

	ctx, cancel := context.WithCancel(t.Context())
	go c.Send(ctx, mediatest.NewPattern(performer)) //nolint:errcheck // the guests show whether it sends

	return func() {
		cancel()
		c.Close()
	}
}

// The origin keeps its players, so the next show waits in the sockets of the frozen peer.
func TestGuestsOfAFrozenPeerGetNoOtherShow(t *testing.T) {
	t.Parallel()

	const ticketTime = 10 * time.Second

	f := startFleet(t, 3)
	register(t, f, "o1")
	leader := f.leader(t, 0)
	frozen := f.peers[(leader+1)%3]
	other := f.peers[leader]

	keyOf := func(request client.KeyRequest) string { return "?key=" + createKey(t, other, request).Secret }
	annasKey := keyOf(client.KeyRequest{Stream: "live/room"})
	bellasKey := keyOf(client.KeyRequest{Stream: "live/room"})
	seasonTicket := keyOf(client.KeyRequest{Stream: "live/room", Play: true})

	annaLeaves := startPerformer(t, other, "room"+annasKey, "anna")
	regular := startGuest(t, frozen, "room"+seasonTicket, "anna")

	ticket := keyOf(client.KeyRequest{Stream: "live/room", Play: true, For: ticketTime.String()})
	expiry := time.Now().Add(ticketTime)

	guests := make([]*guest, 8)
	for i := range guests {
		guests[i] = startGuest(t, frozen, "room"+ticket, "anna")
	}

	waittest.Within(t, time.Minute, "the ticket expires", func() bool { return time.Since(expiry) > time.Second })

	frozen.Signal(t, syscall.SIGSTOP)
	annaLeaves()
	startPerformer(t, other, "room"+bellasKey, "bella")
	startGuest(t, other, "room"+seasonTicket, "bella")
	frozen.Signal(t, syscall.SIGCONT)

	for i, g := range guests {
		waittest.Eventually(t, "the guest is disconnected", g.hasEnded.Load)

		if g.hasSeen("bella") {
			t.Errorf("guest %d got the next show", i)
		}
	}

	waittest.Eventually(t, "the guest with a valid ticket gets the next show", func() bool { return regular.hasSeen("bella") })
}
