package replicated

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

var errTooEarly = errors.New("the leader is still waiting for the claims of other peers")

// seating counts this peer's players at each origin. Where a limit is stated, it claims their seats from the
// leader, so that a crowd at many peers cannot exceed the limit either.
type seating struct {
	*core

	wake chan struct{}

	mu       sync.Mutex // guards what follows
	taken    map[lb.OriginID]int
	waiting  map[lb.OriginID]int
	grants   map[lb.OriginID]seatGrant // the leader's last
	failure  error                     // of the last claim
	wasAlone bool                      // it failed because this peer had no leader
	answered chan struct{}             // closed after the claim that has not started yet
}

func newSeating(c *core) *seating {
	return &seating{
		core: c, wake: make(chan struct{}, 1),
		taken: make(map[lb.OriginID]int), waiting: make(map[lb.OriginID]int), answered: make(chan struct{}),
	}
}

// AddSeats implements lb.Balancer.
func (st *seating) AddSeats(id lb.OriginID, n int) {
	st.mu.Lock()
	defer st.mu.Unlock()

	st.taken[id] += n
	if st.taken[id] <= 0 {
		delete(st.taken, id)
	}
}

// TakeSeat implements lb.Balancer.
func (st *seating) TakeSeat(ctx context.Context, o lb.Origin) error {
	if !st.policy.Load().Limits.AreStated(&o) || st.log.isClosed() {
		st.AddSeats(o.ID, 1)
		return nil
	}

	st.mu.Lock()
	defer st.mu.Unlock()

	if st.taken[o.ID]+st.waiting[o.ID] >= st.allowedLocked(&o) {
		st.awaitAnswerLocked(ctx, o.ID)
	}

	if st.taken[o.ID] < st.allowedLocked(&o) {
		st.taken[o.ID]++
		return nil
	}

	if ctx.Err() != nil {
		return undecided(context.Cause(ctx))
	}

	return fmt.Errorf("%w: %s: %s", lb.ErrNoRoom, o.Name(), fsm.ReasonNoRoom)
}

// awaitAnswerLocked unlocks st.mu while it waits.
func (st *seating) awaitAnswerLocked(ctx context.Context, id lb.OriginID) {
	st.waiting[id]++
	answered := st.answered
	st.mu.Unlock()

	jobs.Signal(st.wake)
	st.log.wait(ctx, answered)

	st.mu.Lock()
	decrement(st.waiting, id)
}

// allowedLocked returns how many players this peer may have at an origin.
func (st *seating) allowedLocked(o *lb.Origin) int {
	if own := st.replica.alone.Load(); own != nil {
		return st.shareLocked(own, o) - st.replica.addedStreams()[o.ID]
	}

	grant, isKnown := st.grants[o.ID]
	if st.failure == nil || (st.wasAlone && st.log.Decisive() == nil) {
		return grant.Seats
	}

	if isKnown {
		return grant.Alone
	}

	empty := st.policy.Load().Gauge(o, 0, fsm.Load{}, fsm.Scale{})

	return max(empty.Room()/10, 1) // other peers may use the origin too
}

func (st *seating) seatJob() jobs.Job {
	return jobs.Job{Name: "balancer.claim-seats", Every: reportInterval, Wake: st.wake, Pause: claimPause, Do: st.claimSeats}
}

// claimSeats renews this peer's claim, and answers the players that wait.
func (st *seating) claimSeats(ctx context.Context) error {
	claim, answered, isNeeded := st.startClaim()
	defer close(answered)

	if !isNeeded {
		return nil
	}

	var reply seatReply
	err := jobs.Retry(ctx, jobs.Backoff{Min: urgentPause}, func() (retry bool, err error) {
		reply, err = st.ask(ctx, claim)
		if reply.TooEarly {
			st.noteLeader()
		}

		return errors.Is(err, errTooEarly), err
	})

	st.mu.Lock()
	defer st.mu.Unlock()

	st.failure = err
	st.wasAlone = err != nil && st.log.Decisive() != nil
	if err == nil {
		st.grants = reply.Grants
	}

	return err
}

// noteLeader ends the use of [seatGrant.Alone], because a new leader counts only the seats that it has heard of.
func (st *seating) noteLeader() {
	st.mu.Lock()
	defer st.mu.Unlock()

	st.failure = nil
}

func (st *seating) startClaim() (claim seatClaim, answered chan struct{}, isNeeded bool) {
	limits := &st.policy.Load().Limits
	state := st.replica.snapshot.Load()
	isSmall := isSmallAndLimited(st.log.group, state, limits)

	st.mu.Lock()
	defer st.mu.Unlock()

	answered = st.answered
	st.answered = make(chan struct{})

	claim = seatClaim{Peer: st.self.Peer, Origins: make(map[lb.OriginID]seatNeed)}
	for o := range state.EachOrigin() {
		need := seatNeed{st.taken[o.ID], st.waiting[o.ID]}
		if (isSmall || need != (seatNeed{})) && limits.AreStated(o) {
			claim.Origins[o.ID] = need
		}
	}

	for id, grant := range st.grants { // the leader may now give the unused seats to others
		grant.Seats = min(grant.Seats, st.taken[id]+st.waiting[id])
		st.grants[id] = grant
	}

	return claim, answered, len(claim.Origins) > 0 || len(st.grants) > 0 || st.failure != nil
}

// isSmallAndLimited reports whether each peer also claims at the origins that it does not use. It then knows its
// share of each when the leader is lost. In a large fleet, the leader's work would be peers times origins.
func isSmallAndLimited(peers *group.Group, state *fsm.Snapshot, limits *fsm.Limits) bool {
	isLimited := limits.Default != fsm.Usage{} || len(limits.ByOrigin) > 0

	return isLimited && state.OriginCount() <= maxMirrored && len(peers.Names()) <= maxMirrored
}

func (st *seating) ask(ctx context.Context, claim seatClaim) (seatReply, error) {
	err := st.log.Decisive()
	if err != nil {
		return seatReply{}, err
	}

	ctx, cancel := context.WithTimeout(ctx, claimTimeout)
	defer cancel()

	reply, err := askLeader(ctx, st.log, callSeats, claim)
	if reply.TooEarly {
		return reply, errTooEarly
	}

	return reply, err
}
