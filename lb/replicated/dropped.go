package replicated

import (
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// droppedPlacements keep their room at an origin that has restarted. Their sessions may have returned to it before
// the leader heard of the new run, and their peers then reclaim them whatever the limit. decider.mu guards them.
type droppedPlacements map[lb.OriginID]*droppedAt

type droppedAt struct {
	streams map[lb.Stream]bool
	until   time.Time
}

func (d droppedPlacements) observe(change fsm.Change) {
	if change.Kind == fsm.Placed {
		d.remove(change.Stream)
	}

	if change.Kind != fsm.Released || change.Reason != fsm.ReasonRestarted {
		return
	}

	if d.count(change.Origin) == 0 {
		d[change.Origin] = &droppedAt{streams: make(map[lb.Stream]bool)}
	}

	d[change.Origin].streams[change.Stream] = true
	d[change.Origin].until = time.Now().Add(returnTime)
}

func (d droppedPlacements) remove(stream lb.Stream) {
	for id, at := range d {
		delete(at.streams, stream)

		if d.count(id) == 0 {
			delete(d, id)
		}
	}
}

func (d droppedPlacements) count(id lb.OriginID) int {
	at := d[id]
	if at == nil || time.Now().After(at.until) {
		return 0
	}

	return len(at.streams)
}
