package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/decide"
	"srsx/lb/liveness"
	"srsx/lb/ticks"
)

// leadership is what a peer has while it leads.
type leadership struct {
	decider *decide.Decider
	node    Node
	leases  *leases
	rounds  singleflight.Group // of poll, by origin
	life    context.Context    //nolint:containedctx // ends with the leadership and with no question: rounds are shared
	stop    context.CancelFunc
	running sync.WaitGroup
}

const (
	duePace         = 500 * time.Millisecond
	dueBatch        = 1000 // commands
	questionTimeout = 2 * time.Second
	beginTimeout    = time.Second // see awaitLeading
	placeTries      = 3           // see overtaken
)

// errNotLeading answers a question that came to a peer that no longer leads.
var errNotLeading = errors.New("this peer does not lead")

func (b *Balancer) leads() *leadership {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.leading
}

// awaitLeading returns what this peer has while it leads, nil when it does not. A
// cluster that has elected it sends questions here at once, and it has yet to begin.
func (b *Balancer) awaitLeading(ctx context.Context) *leadership {
	ctx, cancel := context.WithTimeout(ctx, beginTimeout)
	defer cancel()
	for {
		changed := b.replica.Changed()
		if l := b.leads(); l != nil {
			return l
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return nil
		case <-b.closed.Done():
			return nil
		}
	}
}

// followLeadership starts and ends to decide until ctx ends.
func (b *Balancer) followLeadership(ctx context.Context, node Node) {
	defer b.endLeading()
	for {
		select {
		case <-ctx.Done():
			return
		case leads := <-b.led:
			b.endLeading()
			if leads {
				b.startLeading(ctx, node)
			}
		}
	}
}

func (b *Balancer) startLeading(ctx context.Context, node Node) {
	ctx, stop := context.WithCancel(ctx)
	l := &leadership{node: node, leases: newLeases(b.config.LeaseTTL), life: ctx, stop: stop}
	l.decider = decide.New(b.currentPolicy(), b.config.Limits, l, liveness.Config{TTL: b.config.TTL, Probe: b.config.Probe, Poll: l.poll})
	node.View(func(s *fsm.State) { // what is applied from now on, the decider follows
		l.decider.Reset(s)
		l.leases.reset(s, time.Now())
		b.mu.Lock()
		b.leading = l
		b.mu.Unlock()
	})
	l.running.Go(func() { l.decider.Run(ctx) })
	l.running.Go(func() { l.keepTime(ctx) })
	b.replica.Wake()
}

func (b *Balancer) endLeading() {
	b.mu.Lock()
	l := b.leading
	b.leading = nil
	b.mu.Unlock()
	if l != nil {
		l.stop()
		l.running.Wait()
	}
}

// keepTime proposes what time ends, until ctx ends.
func (l *leadership) keepTime(ctx context.Context) {
	pace := ticks.Every(duePace)
	defer pace.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-pace.C:
			var commands []fsm.Command
			inside := l.node.Now()
			l.node.View(func(s *fsm.State) {
				commands = append(s.Due(now, inside, dueBatch), l.leases.due(s, now)...)
			})
			if len(commands) > 0 {
				_, _ = l.node.Propose(ctx, commands...) // the next turn finds again what was not agreed
			}
		}
	}
}

// ProposeUp implements liveness.Proposer.
func (l *leadership) ProposeUp(id lb.OriginID, inc lb.Incarnation, reason string) {
	l.proposeEdge(fsm.SetUp{ID: id, Incarnation: inc, Up: true, Reason: reason})
}

// ProposeDown implements liveness.Proposer.
func (l *leadership) ProposeDown(id lb.OriginID, inc lb.Incarnation, reason string) {
	l.proposeEdge(fsm.SetUp{ID: id, Incarnation: inc, Up: false, Reason: reason})
}

// proposeEdge need not succeed: the tracker finds the edge again at its next
// probe, or another leader does.
func (l *leadership) proposeEdge(edge fsm.SetUp) {
	ctx, cancel := context.WithTimeout(context.Background(), questionTimeout)
	defer cancel()
	_, _ = l.node.Propose(ctx, edge)
}

// Answer answers a question that a peer asked the leader, if this one leads.
func (b *Balancer) Answer(ctx context.Context, _ string, question []byte) ([]byte, error) {
	l := b.leads()
	if l == nil {
		l = b.awaitLeading(ctx)
	}
	if l == nil {
		return nil, errNotLeading
	}
	if len(question) == 0 {
		return nil, errQuestion
	}
	kind, body := question[0], question[1:]
	if kind == questionPlace {
		return l.answerPlace(ctx, body)
	}
	answer, err := b.answerOther(ctx, l, kind, body)
	if err != nil {
		return nil, err
	}
	return json.Marshal(answer)
}

func (b *Balancer) answerOther(ctx context.Context, l *leadership, kind byte, body []byte) (any, error) {
	switch kind {
	case questionExplain:
		var w lb.Want
		if err := json.Unmarshal(body, &w); err != nil {
			return nil, fmt.Errorf("%w: %w", errQuestion, err)
		}
		var e lb.Explanation
		l.node.View(func(s *fsm.State) { e = l.decider.Explain(s, w) })
		return e, nil
	case questionPlan:
		var q planQuestion
		if err := json.Unmarshal(body, &q); err != nil {
			return nil, fmt.Errorf("%w: %w", errQuestion, err)
		}
		var shifts []lb.Shift
		l.node.View(func(s *fsm.State) { shifts = l.decider.PlanDrain(s, q.Origin, q.Most) })
		return shifts, nil
	case questionRegister:
		var r lb.Registration
		if err := json.Unmarshal(body, &r); err != nil {
			return nil, fmt.Errorf("%w: %w", errQuestion, err)
		}
		refused := refusalOf(b.answerRegister(ctx, l, r))
		return registered{Refusal: refused, Index: l.index()}, nil
	case questionNews:
		var n news
		if err := json.Unmarshal(body, &n); err != nil {
			return nil, fmt.Errorf("%w: %w", errQuestion, err)
		}
		return l.answerNews(n), nil
	case questionEndings:
		return b.replica.Endings(), nil
	default:
		return nil, fmt.Errorf("%w: kind %d", errQuestion, kind)
	}
}

func (l *leadership) answerPlace(ctx context.Context, body []byte) ([]byte, error) {
	holder, wants, err := readWants(body)
	if err != nil {
		return nil, err
	}
	placements, err := l.place(ctx, holder, wants)
	if err != nil {
		return nil, err
	}
	return appendPlacements(nil, l.index(), placements), nil
}

// place chooses origins for the streams that a peer wants, and has all of them agreed
// at once.
func (l *leadership) place(ctx context.Context, holder fsm.Holder, wants []lb.Want) ([]placement, error) {
	placements := make([]placement, len(wants))
	open := make([]int, len(wants)) // those without an answer yet
	for i := range open {
		open[i] = i
	}
	for try := 0; try < placeTries && len(open) > 0; try++ {
		var err error
		if open, err = l.placeSome(ctx, holder, wants, placements, open); err != nil {
			return nil, err
		}
	}
	return placements, nil
}

// placeSome places the open wants and returns those to try again.
func (l *leadership) placeSome(ctx context.Context, holder fsm.Holder, wants []lb.Want, placements []placement, open []int) ([]int, error) {
	commands, asked := make([]fsm.Command, 0, len(open)), make([]int, 0, len(open))
	l.node.View(func(s *fsm.State) {
		for _, i := range open {
			place, err := l.decider.Place(s, wants[i], holder)
			if placements[i].err = lb.ErrorOf(err); err == nil {
				commands, asked = append(commands, place), append(asked, i)
			}
		}
	})
	if len(commands) == 0 {
		return nil, nil
	}
	results, err := l.node.Propose(ctx, commands...)
	for _, c := range commands {
		l.decider.Settled(c)
	}
	if err != nil {
		return nil, err
	}
	var again []int
	for n, result := range results {
		i := asked[n]
		placements[i] = placement{
			generation: result.Placement.Generation, created: result.Created, err: lb.ErrorOf(result.Err),
		}
		if overtaken(placements[i].err) {
			again = append(again, i)
		}
	}
	return again, nil
}

// overtaken reports whether a placement was refused for what became true after it
// was chosen: its origin went down, filled up or was removed, or the placement that
// was to be held has just ended.
func overtaken(err error) bool {
	return errors.Is(err, lb.ErrConflict) || errors.Is(err, lb.ErrLimit) || errors.Is(err, lb.ErrNotFound)
}
