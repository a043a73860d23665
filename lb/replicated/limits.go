package replicated

import (
	"fmt"

	"srsx/fsm"
	"srsx/lb"
)

// maxPending exceeds the number of placements that are ever in flight. Further
// from a limit than this, pending streams need not be tracked.
const maxPending = 1 << 17

func noLimits() *lb.Limits { return &lb.Limits{} }

func nearLimit(limit, placed int) bool { return limit > 0 && limit-placed <= maxPending }

// admitStreamLocked reserves capacity for a new stream, or returns [fsm.ErrFull].
func (d *decider) admitStreamLocked(s *fsm.State, stream lb.Stream) error {
	total := d.limits().Placements
	perVHost := d.limits().PlacementsPerVHost
	inVHost := s.LenIn(stream.VHost)
	switch {
	case !nearLimit(total, s.Len()) && !nearLimit(perVHost, inVHost), d.pendingStreams[stream]:
		return nil
	case total > 0 && s.Len()+len(d.pendingStreams) >= total:
		return fmt.Errorf("%w: %d placements", fsm.ErrFull, total)
	case perVHost > 0 && inVHost+d.pendingIn[stream.VHost] >= perVHost:
		return fmt.Errorf("%w: %d placements in vhost %s", fsm.ErrFull, perVHost, stream.VHost)
	}

	d.pendingStreams[stream] = true
	d.pendingIn[stream.VHost]++
	return nil
}

func (d *decider) finishStreamLocked(stream lb.Stream) {
	if d.pendingStreams[stream] {
		delete(d.pendingStreams, stream)
		decrement(d.pendingIn, stream.VHost)
	}
}

// admitOrigin reserves capacity for an origin if it is new, or returns
// [fsm.ErrFull]. Call finish afterwards.
func (d *decider) admitOrigin(s *fsm.State, id lb.OriginID) error {
	d.mu.Lock()
	defer d.mu.Unlock()

	if _, known := s.Origin(id); known || d.pendingOrigins[id] {
		return nil
	}

	if limit := d.limits().Origins; limit > 0 && countLimited(s)+len(d.pendingOrigins) >= limit {
		return fmt.Errorf("%w: %d origins", fsm.ErrFull, limit)
	}

	d.pendingOrigins[id] = true
	return nil
}

// countLimited counts the origins except the registered ones that are down, which maxDown bounds.
func countLimited(s *fsm.State) (n int) {
	for o := range s.EachOrigin() {
		if o.Static || o.State != lb.Down {
			n++
		}
	}

	return n
}
