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

const (
	// movesPerSecond limits the copies and moves that start in the whole cluster. Each makes all
	// players of a stream connect again.
	movesPerSecond = 64
	// fixedTTL is how long a report of sessions that cannot move is valid.
	fixedTTL = 3 * time.Second
	// reportTime is how long the peers get for such reports after a drain or a term has started.
	reportTime = 4 * moveInterval
)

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
	limiter *rate.Limiter

	mu      sync.Mutex
	started time.Time            // of the term or the latest drain
	fixed   map[uint64]time.Time // generation to its latest report
}

func newPacer() *pacer {
	return &pacer{limiter: rate.NewLimiter(movesPerSecond, movesPerSecond/2), started: time.Now(), fixed: make(map[uint64]time.Time)}
}

func (p *pacer) restart() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.started = time.Now()
}

// noteFixed adds reports and drops the expired ones.
func (p *pacer) noteFixed(generations []uint64, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	maps.DeleteFunc(p.fixed, func(_ uint64, at time.Time) bool { return now.Sub(at) > fixedTTL })
	for _, generation := range generations {
		p.fixed[generation] = now
	}
}

// awaitsReports reports whether the peers may have sessions that they have not reported since a drain began.
func (p *pacer) awaitsReports() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Since(p.started) < reportTime
}

// mustWait reports whether a placement has, or may have, sessions that stay until a deadline.
func (p *pacer) mustWait(generation uint64, now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return now.Sub(p.started) < reportTime || now.Sub(p.fixed[generation]) <= fixedTTL
}

// handleMoves starts as many of the copies and moves as the pace allows. The peer repeats the rest.
func (l *leader) handleMoves(ctx context.Context, r moveRequest) (index uint64) {
	now := time.Now()
	l.pacer.noteFixed(r.Fixed, now)
	l.decider.noteNeeds(r.Needs)
	var commands []fsm.Command
	l.node.View(func(s *fsm.State) {
		for _, need := range r.Needs {
			// Publishers that must reconnect are not paced, so that they are told first.
			overRate := need.Movable && l.pacer.limiter.TokensAt(now) < 1
			if overRate || !l.isDue(s, need, now) {
				continue
			}
			if c, ok := l.commandFor(s, need, r.Peer); ok {
				l.pacer.limiter.AllowN(now, 1)
				commands = append(commands, c)
			}
		}
	})
	if len(commands) > 0 {
		_, _ = l.node.Propose(ctx, commands...)
		l.decider.finish(commands...)
	}
	return l.index()
}

// isDue checks a need against the leader's state, because the peer's may lag.
func (l *leader) isDue(s *fsm.State, need moveNeed, now time.Time) bool {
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
	return !from.HasDeadline() || !l.pacer.mustWait(p.Generation, now)
}

// commandFor returns false if no origin can take the stream. It then stays where it is.
func (l *leader) commandFor(s *fsm.State, need moveNeed, peer string) (fsm.Command, bool) {
	if need.Replaces == "" {
		to, err := l.decider.chooseCopy(s, need.Want, peer)
		return fsm.AddCopy{Stream: need.Stream, Generation: need.Generation, To: to.Origin, Incarnation: to.Incarnation}, err == nil
	}

	from, _ := s.Origin(need.Replaces)
	to, isPlanned := l.decider.plannedTarget(s, from, need)
	p, _ := s.Placement(need.Stream)
	if !isPlanned || p.StateOn(to.ID) == lb.Leaving {
		return nil, false
	}
	if l.decider.kindOf(to) != l.decider.kindOf(from) && l.pacer.awaitsReports() {
		return nil, false // a player that has just come may be unable to follow
	}

	l.decider.reserveMove(need.Stream, to.ID)
	if !need.Movable {
		return fsm.Move{Stream: need.Stream, To: to.ID, Incarnation: to.Incarnation}, true
	}
	return fsm.AddCopy{Stream: need.Stream, Generation: need.Generation, To: to.ID, Incarnation: to.Incarnation, Replaces: from.ID}, true
}

// moveUnpublished returns the commands for the streams on evacuating origins that no mover asks for.
func (l *leader) moveUnpublished(s *fsm.State, now time.Time) (commands []fsm.Command) {
	var needs []moveNeed
	for o := range s.Evacuating() {
		for _, p := range s.Unpublished(o.ID, expiryBatch) {
			if !l.pacer.mustWait(p.Generation, now) {
				w := lb.Want{Stream: p.Stream, Protocol: o.Endpoints.First(), Movable: true}
				needs = append(needs, moveNeed{Want: w, Generation: p.Generation, Replaces: o.ID})
			}
		}
	}

	l.decider.noteNeeds(needs)
	for _, need := range needs {
		if c, ok := l.commandFor(s, need, ""); ok {
			commands = append(commands, c)
		}
	}
	return commands
}
