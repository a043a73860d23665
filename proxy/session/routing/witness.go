package routing

import (
	"context"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/panics"
)

// ListPublishers returns an origin's ID of the connection that publishes each stream.
type ListPublishers func(ctx context.Context, origin lb.Origin) (map[lb.Stream]string, error)

// feed is a stream at an origin.
type feed struct {
	origin lb.OriginID
	stream lb.Stream
}

// witness asks the origins whether they still have the publishers that they had when this peer lost contact.
type witness struct {
	counts func(lb.Stream) bool // at the first look

	mu      sync.Mutex // guards origins during a look
	origins map[lb.OriginID]publishers
}

// publishers are those of one origin that have not changed.
type publishers struct {
	ids    map[lb.Stream]string
	seenAt time.Time
}

func (w *witness) restart(counts func(lb.Stream) bool) {
	w.counts = counts
	w.origins = make(map[lb.OriginID]publishers)
}

// look returns the feeds that have not changed. An origin must give its first answer before firstBy, because
// it may have the next show afterwards.
func (w *witness) look(ctx context.Context, origins []lb.OriginStatus, list ListPublishers, firstBy time.Time) map[feed]bool {
	isInTime := time.Now().Before(firstBy)

	var asking sync.WaitGroup
	for _, o := range origins {
		asking.Go(func() {
			defer panics.Recover(nil)

			before := w.of(o.ID)
			if len(before.ids) == 0 && (before.ids != nil || !isInTime) {
				return
			}

			if ids, err := list(ctx, o.Origin); err == nil {
				w.note(o.ID, ids)
			}
		})
	}
	asking.Wait()

	same := make(map[feed]bool)
	for origin, p := range w.origins {
		for stream := range p.ids {
			same[feed{origin, stream}] = time.Since(p.seenAt) < fenceDelay
		}
	}

	return same
}

func (w *witness) of(origin lb.OriginID) publishers {
	w.mu.Lock()
	defer w.mu.Unlock()

	return w.origins[origin]
}

func (w *witness) note(origin lb.OriginID, ids map[lb.Stream]string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	before, isKnown := w.origins[origin]
	same := make(map[lb.Stream]string)
	for stream, id := range ids {
		if id != "" && (id == before.ids[stream] || (!isKnown && w.counts(stream))) {
			same[stream] = id
		}
	}

	w.origins[origin] = publishers{ids: same, seenAt: time.Now()}
}
