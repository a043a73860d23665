package replicated

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// maxFailure bounds the text of a feed's failure in the log, in characters. An origin may choose it.
const maxFailure = 200

// feed is a publisher's connection to one origin.
type feed struct {
	stream lb.Stream
	origin lb.OriginID
}

func (f feed) compare(o feed) int {
	return cmp.Or(f.stream.Compare(o.stream), cmp.Compare(f.origin, o.origin))
}

// FeedStarted implements lb.Balancer.
func (m *mover) FeedStarted(l lb.Lease, id lb.OriginID) {
	if p, ok := m.copiedTo(&l, id); ok {
		m.feeds.put(feed{p.Stream, id}, fsm.StartCopy{Stream: p.Stream, Generation: p.Generation, Origin: id})
	}
}

// FeedEnded implements lb.Balancer.
func (m *mover) FeedEnded(l lb.Lease, id lb.OriginID, cause error) {
	p, ok := m.copiedTo(&l, id)
	if !ok {
		return
	}

	drop := fsm.DropCopy{Stream: p.Stream, Generation: p.Generation, Origin: id}
	if cause != nil {
		drop.Failure = fmt.Sprintf("%.*s", maxFailure, cause)
		m.replica.noteFailure(feed{p.Stream, id}, cause)
	}

	m.feeds.put(feed{p.Stream, id}, drop)
}

// copiedTo returns the current placement of a lease, if it has this origin and another.
func (m *mover) copiedTo(l *lb.Lease, id lb.OriginID) (lb.Placement, bool) {
	p, _, local := m.replica.adoptPlacement(l.Placement.Stream)
	current := local.generation == p.Generation && local.covers(l.Placement.Generation)
	return p, current && len(p.Copies) > 0 && p.StateOn(id) != lb.Absent
}

// feedLoop proposes the latest report of each feed.
func (m *mover) feedLoop(ctx context.Context, node Node) {
	for m.log.wait(ctx, m.feeds.wake) {
		reports, _ := m.feeds.take()
		var commands []fsm.Command
		for _, f := range slices.SortedFunc(maps.Keys(reports), feed.compare) {
			commands = append(commands, reports[f])
		}

		if len(commands) == 0 {
			continue
		}

		_, err := proposeWithTimeout(ctx, node, commands...)
		if err != nil {
			m.feeds.putBack(reports)
			m.log.sleep(ctx, reconcileBackoff)
		}
	}
}

// feedBackoff records the recent failures of a stream's feeds. It is immutable.
type feedBackoff struct {
	delay time.Duration // after the next failure
	until time.Time
	avoid []lb.OriginID
}

// noteFailure delays the next attempt. That avoids an origin that failed. It does not avoid one that
// refused, or the publisher would be offered to every origin until one accepts it.
func (r *replica) noteFailure(f feed, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.sessions[f.stream]
	if s == nil {
		return
	}

	var next feedBackoff
	if s.backoff != nil && time.Since(s.backoff.until) < maxFeedBackoff {
		next = *s.backoff
	}

	if errors.Is(cause, lb.ErrRefused) {
		next.delay = max(next.delay, refusalBackoff)
	} else if !slices.Contains(next.avoid, f.origin) {
		next.avoid = slices.Concat(next.avoid, []lb.OriginID{f.origin})
	}

	next.until = time.Now().Add(next.delay)
	next.delay = min(max(2*next.delay, minFeedBackoff), maxFeedBackoff)
	s.backoff = &next
}
