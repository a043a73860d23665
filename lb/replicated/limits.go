package replicated

import (
	"fmt"

	"srsx/fsm"
	"srsx/lb"
)

func noLimits() *lb.Limits { return &lb.Limits{} }

// admitStreamLocked reserves capacity for a new stream, or returns [fsm.ErrFull].
func (d *decider) admitStreamLocked(s *fsm.State, stream lb.Stream) error {
	total := d.limits().Placements
	perVHost := d.limits().PlacementsPerVHost
	inVHost := s.LenIn(stream.VHost)
	_, isPending := d.pendingStreams.groupOf[stream]
	switch {
	case isPending:
		return nil
	case total > 0 && s.Len()+len(d.pendingStreams.groupOf) >= total:
		return fmt.Errorf("%w: %d placements", fsm.ErrFull, total)
	case perVHost > 0 && inVHost+d.pendingStreams.sizes[stream.VHost] >= perVHost:
		return fmt.Errorf("%w: %d placements in vhost %s", fsm.ErrFull, perVHost, stream.VHost)
	}

	d.pendingStreams.put(stream, stream.VHost)
	return nil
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
