package replicated

import (
	"maps"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// rests remembers the streams that a rebalance or an operator has moved. Every peer keeps it, so that a new
// leader does not move them back.
type rests struct {
	mu       sync.Mutex // guards the fields below
	byStream map[lb.Stream]rest
	pruned   time.Time
}

type rest struct {
	since      time.Time
	origin     lb.OriginID
	rebalanced bool // known only to the leader of that time
}

// observe leaves out the moves of a drain, since the next rebalance is meant to undo them.
func (r *rests) observe(s *fsm.State, change fsm.Change) {
	starts := change.Kind == fsm.CopyJoining && change.From != ""
	if !starts {
		return
	}

	if from, _ := s.Origin(change.From); from.State == lb.Up {
		r.put(change.Stream, rest{since: time.Now(), origin: change.Origin})
	}
}

func (r *rests) put(stream lb.Stream, next rest) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if r.byStream == nil {
		r.byStream = make(map[lb.Stream]rest)
	}

	if time.Since(r.pruned) > restTime {
		maps.DeleteFunc(r.byStream, func(_ lb.Stream, old rest) bool { return time.Since(old.since) > restTime })
		r.pruned = time.Now()
	}

	r.byStream[stream] = next
}

func (r *rests) of(stream lb.Stream) rest {
	r.mu.Lock()
	defer r.mu.Unlock()

	return r.byStream[stream]
}
