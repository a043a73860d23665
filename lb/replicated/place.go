package replicated

import (
	"context"
	"sync"

	"srsx/lb"
)

// The batching of questions to the leader: a round is what waits while the ones
// before it are under way.
const (
	maxBatch     = 2048 // wants in one question
	maxQuestions = 2    // under way at once
)

// placer collects the streams that this peer wants placed.
type placer struct {
	wake chan struct{} // of size 1: has a value when a round waits

	mu     sync.Mutex // guards what follows
	rounds []*round   // that wait, the oldest first; the last one has room
	closed error      // why nobody is asked any more
}

// round is the wants of one question. All who wait for it are woken at once.
type round struct {
	wants    []lb.Want
	answers  []placement   // one for each want
	answered chan struct{} // closed when there are answers
}

// placement is the leader's answer to one want.
type placement struct {
	generation uint64
	created    bool
	err        error // the leader's refusal, or why there is no answer, in the words of lb.Balancer
}

func (p *placer) init() { p.wake = make(chan struct{}, 1) }

// ask returns the leader's answer, once this peer knows the placement too, until
// ctx ends.
func (p *placer) ask(ctx context.Context, w lb.Want) placement {
	r, number, err := p.join(w)
	if err != nil {
		return placement{err: undecided(err)}
	}
	select {
	case <-r.answered:
		return r.answers[number]
	case <-ctx.Done():
		return placement{err: undecided(context.Cause(ctx))}
	}
}

// join adds a want to the last round.
func (p *placer) join(w lb.Want) (r *round, number int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed != nil {
		return nil, 0, p.closed
	}
	last := len(p.rounds) - 1
	if last < 0 || len(p.rounds[last].wants) == maxBatch {
		p.rounds = append(p.rounds, &round{answered: make(chan struct{})})
		last++
	}
	r = p.rounds[last]
	r.wants = append(r.wants, w)
	p.rouse()
	return r, len(r.wants) - 1, nil
}

func (p *placer) rouse() {
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// next waits for a round and closes it to others. Nil: ctx ended.
func (p *placer) next(ctx context.Context) *round {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.wake:
		}
		if r := p.take(); r != nil {
			return r
		}
	}
}

func (p *placer) take() *round {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.rounds) == 0 {
		return nil
	}
	r := p.rounds[0]
	if p.rounds = p.rounds[1:]; len(p.rounds) > 0 {
		p.rouse()
	}
	return r
}

// close refuses all that wait and all that come.
func (p *placer) close(why error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = why
	for _, r := range p.rounds {
		r.refuse(why)
	}
	p.rounds = nil
}

func (r *round) answer(placements []placement) {
	r.answers = placements
	close(r.answered)
}

func (r *round) refuse(why error) {
	none := make([]placement, len(r.wants))
	for i := range none {
		none[i].err = undecided(why)
	}
	r.answer(none)
}

// place asks the leader until ctx ends, and returns when nothing is under way.
func (b *Balancer) place(ctx context.Context, node Node) {
	var asking sync.WaitGroup
	defer asking.Wait()
	defer func() { b.placer.close(context.Cause(ctx)) }()
	free := make(chan struct{}, maxQuestions)
	for {
		select {
		case <-ctx.Done():
			return
		case free <- struct{}{}:
		}
		r := b.placer.next(ctx)
		if r == nil {
			return
		}
		asking.Go(func() {
			placements, err := b.placeRound(ctx, node, r.wants, func() { <-free })
			if err != nil {
				r.refuse(err)
				return
			}
			r.answer(placements)
		})
	}
}

// placeRound has the leader place streams, and returns its answers once this peer
// has applied them. It calls answered when the next question may go.
func (b *Balancer) placeRound(ctx context.Context, node Node, wants []lb.Want, answered func()) ([]placement, error) {
	ctx, cancel := context.WithTimeout(ctx, questionTimeout)
	defer cancel()
	if l := b.leads(); l != nil {
		defer answered()
		return l.place(ctx, b.config.Holder, wants)
	}
	answer, err := node.Ask(ctx, appendWants([]byte{questionPlace}, b.config.Holder, wants))
	answered()
	if err != nil {
		return nil, err
	}
	index, placements, err := readPlacements(answer, len(wants))
	if err != nil {
		return nil, err
	}
	return placements, node.Await(ctx, index)
}
