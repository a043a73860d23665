package edgelink

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/edgelink/duplex"
)

// departures keeps the ends of sessions until upstream has confirmed them. Upstream remembers no viewer, so any
// peer can take them.
type departures struct {
	wake chan struct{}

	mu      sync.Mutex        // guards the rest
	players map[lb.Stream]int // that have yet to leave
	queue   []departure
}

func (d *departures) expect(stream lb.Stream) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.players == nil {
		d.players = make(map[lb.Stream]int)
	}
	d.players[stream]++
}

func (d *departures) playersOf(stream lb.Stream) int {
	d.mu.Lock()
	defer d.mu.Unlock()

	return d.players[stream]
}

// next drops the departures that were sent, and returns the next ones.
func (d *departures) next(sent int) []departure {
	d.mu.Lock()
	defer d.mu.Unlock()

	clear(d.queue[:sent])
	d.queue = d.queue[sent:]

	return slices.Clone(firstOf(d.queue, maxDepartures))
}

func (d *departures) arePending() bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	return len(d.players)+len(d.queue) > 0
}

// Left reports the end of a session that [Client.Admit] has allowed. It does not block.
func (c *Client) Left(id uint64, r proxy.Request, hooked []lb.Stream, used proxy.Usage) {
	if len(hooked) == 0 {
		return
	}

	d := &c.departures
	d.mu.Lock()
	defer d.mu.Unlock()

	left := departure{Subject: subjectOf(&r), Visitor: visitorOf(&r), KeyID: r.KeyID, Hooked: hooked, Used: used}
	left.Visitor.ID = id
	left.Visitor.Players = d.players[r.Stream]

	d.players[r.Stream]--
	if d.players[r.Stream] == 0 {
		delete(d.players, r.Stream)
	}

	if c.known.Load().HearsEnds && len(d.queue) < maxRemembered {
		d.queue = append(d.queue, left)
		jobs.Signal(d.wake)
	}
}

func (c *Client) sendDepartures(ctx context.Context) error {
	for batch := c.departures.next(0); len(batch) > 0; batch = c.departures.next(len(batch)) {
		_, err := callLeft.AskVia(ctx, c.send, batch)
		if err != nil && !errors.Is(err, duplex.ErrTooLarge) { // that batch would block all others
			return err
		}
	}

	return nil
}

// awaitDepartures waits until upstream has heard of all viewers, for a few seconds at most.
func (c *Client) awaitDepartures(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()

	for c.known.Load().HearsEnds && c.departures.arePending() && c.Err() == nil && ctx.Err() == nil {
		jobs.Sleep(ctx, 5*time.Millisecond)
	}
}
