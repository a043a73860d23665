package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

var errNotLeader = errors.New("this peer does not lead")

// leadership starts a [leader] for each term of this peer, and passes it the peers' requests.
type leadership struct {
	log     *sharedLog
	replica *replica

	term     atomic.Pointer[leader] // nil unless this peer leads
	stopTerm func()                 // returns when the term's work has ended
	elected  chan bool              // the latest argument of SetLeader
}

// leaderFactory builds the leader for a term, which ends with ctx.
type leaderFactory func(ctx context.Context, node Node) *leader

func newLeadership(log *sharedLog, replica *replica) *leadership {
	return &leadership{log: log, replica: replica, elected: make(chan bool, 1)}
}

// Leads implements lb.Balancer.
func (ls *leadership) Leads() bool { return ls.term.Load() != nil }

// SetLeader reports a change of leadership. A new leader must have applied all earlier
// entries. Calls must not be concurrent.
func (ls *leadership) SetLeader(leads bool) {
	select {
	case <-ls.elected: // drop an outdated value
	default:
	}

	ls.elected <- leads
}

func (ls *leadership) followElections(ctx context.Context, node Node, build leaderFactory) {
	defer ls.endTerm()

	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-ls.elected:
			ls.endTerm()
			if leads {
				ls.startTerm(ctx, node, build)
			}
		}
	}
}

func (ls *leadership) startTerm(ctx context.Context, node Node, build leaderFactory) {
	ctx, cancel := context.WithCancel(ctx)
	l := build(ctx, node)

	node.View(func(s *fsm.State) { // inside View, so that l misses no entry
		l.reset(s)
		l.leases.reset(s, time.Now())
		ls.term.Store(l)
	})

	var running sync.WaitGroup
	running.Go(func() { l.run(ctx) })
	ls.stopTerm = func() {
		cancel()
		running.Wait()
	}

	ls.replica.wakeWaiters()
}

func (ls *leadership) endTerm() {
	if ls.term.Swap(nil) != nil {
		ls.stopTerm()
	}
}

// awaitLeader returns nil unless this peer leads. It waits briefly, because requests
// can arrive between the election and startTerm.
func (ls *leadership) awaitLeader(ctx context.Context) *leader {
	ctx, cancel := context.WithTimeout(ctx, electionWait)
	defer cancel()

	for {
		changed := ls.replica.changed()
		if l := ls.term.Load(); l != nil || !ls.log.wait(ctx, changed) {
			return l
		}
	}
}

// HandleRequest handles a peer's request to the leader.
func (ls *leadership) HandleRequest(ctx context.Context, _ string, request []byte) ([]byte, error) {
	l := ls.awaitLeader(ctx)
	if l == nil {
		return nil, errNotLeader
	}

	if len(request) == 0 {
		return nil, errMalformed
	}

	kind := request[0]
	body := request[1:]
	switch kind {
	case requestPlace:
		return l.handlePlace(ctx, body)
	case requestExplain:
		return serveJSON(body, l.explain)
	case requestPlan:
		return serveJSON(body, func(r planRequest) []lb.Shift { return l.decider.planDrain(l.node, r) })
	case requestRegister:
		return serveJSON(body, func(r lb.Registration) registerReply { return l.registrar.handleRegister(ctx, r) })
	case requestReport:
		return serveJSON(body, l.handleReport)
	case requestMoves:
		return serveJSON(body, func(r moveRequest) uint64 { return l.pacer.handleMoves(ctx, r) })
	case requestEndings:
		return json.Marshal(l.replica.Endings())
	case requestUsage:
		return serveJSON(body, func(r load.Report) usageReply { return l.handleUsage(ctx, r) })
	case requestFixed:
		return serveJSON(body, func(r fixedReport) struct{} { return l.handleFixed(ctx, r) })
	case requestCapacity:
		return json.Marshal(l.capacity())
	case requestRebalance:
		return serveJSON(body, func(r rebalanceRequest) lb.RebalancePlan { return l.rebalancer.handleRebalance(ctx, r) })
	case requestProgress:
		return serveJSON(body, l.rebalancer.handleProgress)
	default:
		return nil, fmt.Errorf("%w: kind %d", errMalformed, kind)
	}
}
