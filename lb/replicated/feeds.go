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
	"srsx/lb/jobs"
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

func (m *mover) feedJob(node Node) jobs.Job {
	return jobs.Job{
		Name: "balancer.feeds", Wake: m.feeds.wake, Backoff: jobs.Backoff{Min: reconcileBackoff},
		Do: func(ctx context.Context) error { return m.proposeFeeds(ctx, node) },
	}
}

// proposeFeeds proposes the latest report of each feed.
func (m *mover) proposeFeeds(ctx context.Context, node Node) error {
	reports, _ := m.feeds.take()

	var commands []fsm.Command
	for _, f := range slices.SortedFunc(maps.Keys(reports), feed.compare) {
		commands = append(commands, reports[f])
	}

	_, err := proposeWithTimeout(ctx, node, commands...)
	if err != nil {
		m.feeds.putBack(reports)
	}

	return err
}

// feedBackoff records the recent failures of a stream's feeds. It is immutable.
type feedBackoff struct {
	delays jobs.Backoff
	until  time.Time
	avoid  []lb.OriginID
}

// noteFailure delays the next attempt. That avoids an origin that failed. It does not avoid one that
// refused, or the publisher would be offered to every origin until one accepts it. A wrong passphrase is the
// origin's fault, because the last origin has accepted the publisher's.
func (r *replica) noteFailure(f feed, cause error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	s := r.sessions[f.stream]
	if s == nil {
		return
	}

	next := feedBackoff{delays: jobs.Backoff{Min: minFeedBackoff, Max: maxFeedBackoff}}
	isRepeated := s.backoff != nil && time.Since(s.backoff.until) < maxFeedBackoff
	if isRepeated {
		next = *s.backoff
	}

	isRefusal := errors.Is(cause, lb.ErrRefused)
	if isRefusal {
		next.delays.Min = refusalBackoff
	}

	isOriginsFault := !isRefusal || errors.Is(cause, lb.ErrPassphrase)
	if isOriginsFault && !slices.Contains(next.avoid, f.origin) {
		next.avoid = slices.Concat(next.avoid, []lb.OriginID{f.origin})
	}

	next.until = time.Now()
	if isRepeated || isRefusal {
		next.until = next.until.Add(next.delays.Next())
	}

	s.backoff = &next
}
