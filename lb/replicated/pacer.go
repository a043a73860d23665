package replicated

import (
	"context"
	"maps"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"srsx/fsm"
	"srsx/lb"
)

// movesPerSecond limits the copies and moves that start in the whole cluster. Each makes all
// players of a stream connect again.
const movesPerSecond = 64

// moveRequest is a mover's request to the leader. The reply is the log index of the result.
type moveRequest struct {
	Needs []moveNeed
	// Fixed lists the generations with sessions that cannot move and may stay until a deadline.
	Fixed []uint64
	Peer  string `json:",omitempty"` // that asks
}

// moveNeed asks for a further origin for a publisher.
type moveNeed struct {
	lb.Want
	Generation uint64
	Live       int         // live origins that the peer saw
	Replaces   lb.OriginID // an evacuating origin; empty: a copy is missing
}

// pacer decides when the leader starts a move.
type pacer struct {
	node    Node
	decider *decider
	limiter *rate.Limiter

	mu      sync.Mutex
	started time.Time            // of the term or the latest drain
	fixed   map[uint64]time.Time // generation to its latest report
}

func newPacer(node Node, decider *decider) *pacer {
	return &pacer{
		node: node, decider: decider,
		limiter: rate.NewLimiter(movesPerSecond, movesPerSecond/2), started: time.Now(), fixed: make(map[uint64]time.Time),
	}
}

func (pc *pacer) restart() {
	pc.mu.Lock()
	defer pc.mu.Unlock()

	pc.started = time.Now()
}

// noteFixed adds reports and drops the expired ones.
func (pc *pacer) noteFixed(generations []uint64, now time.Time) {
	pc.mu.Lock()
	defer pc.mu.Unlock()

	maps.DeleteFunc(pc.fixed, func(_ uint64, at time.Time) bool { return now.Sub(at) > fixedTTL })
	for _, generation := range generations {
		pc.fixed[generation] = now
	}
}

// awaitsReports reports whether the peers may have sessions that they have not reported since a drain began.
func (pc *pacer) awaitsReports() bool {
	pc.mu.Lock()
	defer pc.mu.Unlock()

	return time.Since(pc.started) < reportTime
}

// mustWait reports whether a placement has, or may have, sessions that stay until a deadline.
func (pc *pacer) mustWait(generation uint64, now time.Time) bool {
	pc.mu.Lock()
	defer pc.mu.Unlock()

	return now.Sub(pc.started) < reportTime || now.Sub(pc.fixed[generation]) <= fixedTTL
}

// handleMoves starts as many of the copies and moves as the pace allows. The peer repeats the rest.
func (pc *pacer) handleMoves(ctx context.Context, r moveRequest) (index uint64) {
	now := time.Now()
	pc.noteFixed(r.Fixed, now)
	pc.decider.noteNeeds(r.Needs)
	var commands []fsm.Command
	pc.node.View(func(s *fsm.State) {
		for _, need := range r.Needs {
			// Publishers that must reconnect are not paced, so that they are told first.
			overRate := need.Movable && pc.limiter.TokensAt(now) < 1
			if overRate || !pc.isDue(s, need, now) {
				continue
			}

			if c, ok := pc.commandFor(s, need, r.Peer); ok {
				pc.limiter.AllowN(now, 1)
				commands = append(commands, c)
			}
		}
	})

	if len(commands) > 0 {
		_, _ = pc.node.Propose(ctx, commands...)
		pc.decider.finish(commands...)
	}

	return appliedIndex(pc.node)
}

// isDue checks a need against the leader's state, because the peer's may lag.
func (pc *pacer) isDue(s *fsm.State, need moveNeed, now time.Time) bool {
	p, _ := s.Placement(need.Stream)
	primary, _ := s.Origin(p.Origin)
	current := p.Generation == need.Generation && len(liveOrigins(&p)) == need.Live
	if !current || !p.Publishing || primary.State == lb.Down || isJoining(&p) {
		return false
	}

	if need.Replaces == "" {
		return true
	}

	from, _ := s.Origin(need.Replaces)
	if !from.Evacuating || p.StateOn(from.ID) != lb.Live {
		return false
	}

	return !from.HasDeadline() || !pc.mustWait(p.Generation, now)
}

// commandFor returns false if no origin can take the stream. It then stays where it is.
func (pc *pacer) commandFor(s *fsm.State, need moveNeed, peer string) (fsm.Command, bool) {
	if need.Replaces == "" {
		to, err := pc.decider.chooseCopy(s, need.Want, peer)
		return fsm.AddCopy{Stream: need.Stream, Generation: need.Generation, To: to.Origin, Incarnation: to.Incarnation}, err == nil
	}

	from, _ := s.Origin(need.Replaces)
	to, isPlanned := pc.decider.plannedTarget(s, from, need)
	p, _ := s.Placement(need.Stream)
	if !isPlanned || p.StateOn(to.ID) == lb.Leaving {
		return nil, false
	}
	if pc.decider.kindOf(to) != pc.decider.kindOf(from) && pc.awaitsReports() {
		return nil, false // a player that has just come may be unable to follow
	}

	pc.decider.reserveMove(need.Stream, to.ID)
	if !need.Movable {
		return fsm.Move{Stream: need.Stream, To: to.ID, Incarnation: to.Incarnation}, true
	}
	return fsm.AddCopy{Stream: need.Stream, Generation: need.Generation, To: to.ID, Incarnation: to.Incarnation, Replaces: from.ID}, true
}

// moveUnpublished returns the commands for the streams on evacuating origins that no mover asks for.
func (pc *pacer) moveUnpublished(s *fsm.State, now time.Time) (commands []fsm.Command) {
	var needs []moveNeed
	for o := range s.Evacuating() {
		for _, p := range s.Unpublished(o.ID, expiryBatch) {
			if !pc.mustWait(p.Generation, now) {
				w := lb.Want{Stream: p.Stream, Protocol: o.Endpoints.First(), Movable: true}
				needs = append(needs, moveNeed{Want: w, Generation: p.Generation, Replaces: o.ID})
			}
		}
	}

	pc.decider.noteNeeds(needs)
	for _, need := range needs {
		if c, ok := pc.commandFor(s, need, ""); ok {
			commands = append(commands, c)
		}
	}
	return commands
}
