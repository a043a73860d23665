package replicated

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
)

const (
	expiryBatch   = 1000 // commands per expiryInterval
	placeAttempts = 3
)

// leader is the state of one term of leadership. None of it is replicated.
type leader struct {
	node       Node
	group      *group.Group
	replica    *replica
	standalone bool

	decider    *decider
	leases     *leases
	audit      *publisherAudit
	pacer      *pacer
	rebalancer *rebalancer
	detector   *detector
	archive    *archive
	janitor    *janitor

	registry *registry          // nil unless members may work alone
	shares   map[shareKey]share // only for keepShares

	pools atomic.Pointer[[]lb.Pool] // for the replies to reports of usage
}

func (l *leader) jobs() []jobs.Job {
	interval := expiryInterval
	if l.standalone { // entries are cheap
		interval /= 2
	}

	all := []jobs.Job{
		{Name: "balancer.expire", Every: interval, Do: l.expire},
		{Name: "balancer.forget-origins", AtStart: true, Every: forgetEvery, Do: l.janitor.sweep},
		{Name: "balancer.silent-ports", Wake: l.detector.silentPorts.wake, Do: jobs.Func(l.detector.checkSilentPorts)},
		{Name: "balancer.ledger", AtStart: true, Every: reportInterval, Do: jobs.Func(l.refreshLedger)},
		{Name: "balancer.loads", Every: reportInterval, Do: jobs.Func(l.refreshLoads)},
	}

	if l.registry != nil {
		all = append(all, jobs.Job{Name: "balancer.keep-shares", Every: moveInterval, Do: jobs.Func(l.keepShares)})
	}

	return all
}

func (l *leader) reset(s *fsm.State) {
	l.decider.resetPending()
	l.decider.restore(s)
	for _, o := range s.Origins() {
		l.detector.tracker.Watch(o)
	}
}

func (l *leader) observe(s *fsm.State, change fsm.Change) {
	l.decider.observe(s, change)
	l.audit.observe(change)
	if change.Origin == "" || !change.Stream.IsZero() {
		return
	}

	l.decider.outdatePlans()
	if change.Kind == fsm.OriginDrains {
		l.pacer.restart()
	}

	if o, known := s.Origin(change.Origin); known {
		l.detector.tracker.Watch(o)
	} else {
		l.detector.tracker.Forget(change.Origin)
	}
}

// expire ends overdue drains and copies, idle placements, lost publications and leases. It also
// moves the streams without a publisher off evacuating origins.
func (l *leader) expire(ctx context.Context) error {
	now := time.Now()
	logTime := l.node.Now()
	l.decider.clock.set(logTime)

	var commands []fsm.Command
	l.node.View(func(s *fsm.State) {
		expired := l.leases.due(s, now)
		commands = slices.Concat(l.audit.expiries(s, now, logTime), l.audit.due(s, now, expired), expired, l.pacer.moveUnpublished(s, now))
	})

	if len(commands) == 0 {
		return nil
	}

	_, err := l.node.Propose(ctx, commands...)
	l.decider.finish(commands...)

	return err
}

func (l *leader) explain(r explainRequest) lb.Explanation {
	e := l.decider.explain(l.node, r)
	last := l.rebalancer.rests.of(r.Stream)
	e.Rebalanced = e.Placed != nil && last.rebalanced && last.origin == e.Placed.Origin
	return e
}

// place chooses origins for a peer's wants and proposes them together.
func (l *leader) place(ctx context.Context, holder fsm.Holder, wants []lb.Want) (results []placeResult, err error) {
	results = make([]placeResult, len(wants))
	todo := make([]int, len(wants))
	for i := range todo {
		todo[i] = i
	}

	for attempt := 0; attempt < placeAttempts && len(todo) > 0 && err == nil; attempt++ {
		todo, err = l.tryPlace(ctx, holder, wants, results, todo)
	}

	return results, err
}

// tryPlace fills in the results at the positions in todo and returns those to retry.
func (l *leader) tryPlace(ctx context.Context, holder fsm.Holder, wants []lb.Want, results []placeResult, todo []int) (retry []int, err error) {
	commands := make([]fsm.Command, 0, len(todo))
	positions := make([]int, 0, len(todo))
	l.node.View(func(s *fsm.State) {
		for _, i := range todo {
			place, refused := l.decider.choose(s, wants[i], holder)
			results[i].err = translate(refused)
			if refused == nil {
				commands = append(commands, place)
				positions = append(positions, i)
			}
		}
	})

	if len(commands) == 0 {
		return nil, nil
	}

	applied, err := l.node.Propose(ctx, commands...)
	l.decider.finish(commands...)
	if err != nil {
		return nil, err
	}

	for n, i := range positions {
		r := &applied[n]
		results[i] = placeResult{generation: r.Placement.Generation, created: r.Created, err: translate(r.Err)}
		if isStaleChoice(results[i].err) {
			retry = append(retry, i)
		}
	}

	return retry, nil
}

// isStaleChoice reports whether the state changed between choosing and applying: the
// origin went down, filled up or was removed, or the placement to hold has ended.
func isStaleChoice(err error) bool {
	return errors.Is(err, lb.ErrConflict) || errors.Is(err, lb.ErrLimit) || errors.Is(err, lb.ErrNotFound)
}
