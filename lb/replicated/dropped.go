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
		for id := range d {
			d.remove(change.Stream, id)
		}
	}

	if change.Kind != fsm.Released || change.Reason != fsm.ReasonRestarted {
		return
	}

	if len(d.at(change.Origin)) == 0 {
		d[change.Origin] = &droppedAt{streams: make(map[lb.Stream]bool)}
	}

	d[change.Origin].streams[change.Stream] = true
	d[change.Origin].until = time.Now().Add(returnTime)
}

func (d droppedPlacements) remove(stream lb.Stream, id lb.OriginID) {
	delete(d.at(id), stream)

	if len(d.at(id)) == 0 {
		delete(d, id)
	}
}

// at returns the streams for which an origin still keeps room.
func (d droppedPlacements) at(id lb.OriginID) map[lb.Stream]bool {
	at := d[id]
	if at == nil || time.Now().After(at.until) {
		return nil
	}

	return at.streams
}
