package handover

import (
	"context"
	"fmt"
	"time"

	"srsx/lb"
)

// Balancer returns a balancer that forwards requests and reports to the successor. Reads get what
// the successor has sent, or else the old balancer's last state.
func (s *Successor) Balancer(old lb.Balancer) lb.Balancer { return remoteBalancer{old, s} }

type remoteBalancer struct {
	lb.Balancer // closed, or about to be

	successor *Successor
}

// Acquire wraps every error in lb.ErrUndecided, because a client that retries reaches the
// successor.
func (b remoteBalancer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	return b.successor.request(ctx, acquireRequest{Want: w})
}

// HandedOver tells the gate that this process hears of no further show.
func (remoteBalancer) HandedOver() {}

func (s *Successor) request(ctx context.Context, r acquireRequest) (lb.Lease, error) {
	id, reply := s.calls.begin()
	defer s.calls.forget(id)

	r.ID = id
	r.Wait = time.Minute
	if deadline, ok := ctx.Deadline(); ok {
		r.Wait = time.Until(deadline)
	}

	if err := s.send(message{Acquire: &r}); err != nil {
		return lb.Lease{}, fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	}
	select {
	case a := <-reply:
		if a.Refused != "" {
			return lb.Lease{}, fmt.Errorf("%w: %s", lb.ErrUndecided, a.Refused)
		}
		return a.Lease, nil
	case <-s.done:
		return lb.Lease{}, fmt.Errorf("%w: the new process has exited", lb.ErrUndecided)
	case <-ctx.Done():
		return lb.Lease{}, fmt.Errorf("%w: %w", lb.ErrUndecided, ctx.Err())
	}
}

// Release and Inherit do nothing, because the successor's mirrors hold the placements.
func (remoteBalancer) Release(lb.Lease) {}

func (remoteBalancer) Inherit(lb.Lease) {}

// Events returns no events, because the successor sends them to each session.
func (remoteBalancer) Events() (events <-chan lb.Event, cancel func()) { return nil, func() {} }

func (remoteBalancer) Decisive() error { return nil }

func (b remoteBalancer) Lookup(stream lb.Stream) (lb.Placement, lb.Origin, bool) {
	b.successor.mu.Lock()
	p, sent := b.successor.placements[stream]
	b.successor.mu.Unlock()
	if !sent {
		return b.Balancer.Lookup(stream)
	}
	primary, _ := b.Origin(p.Origin)
	return p, primary.Origin, !p.Stream.IsZero()
}

func (b remoteBalancer) Origin(id lb.OriginID) (lb.OriginStatus, bool) {
	b.successor.mu.Lock()
	o, sent := b.successor.origins[id]
	b.successor.mu.Unlock()
	if !sent {
		return b.Balancer.Origin(id)
	}
	return lb.OriginStatus{Origin: o}, o.ID != ""
}

func (b remoteBalancer) Suspect(id lb.OriginID, reason error) {
	b.successor.reports.add(report{Kind: suspected, Origin: id, Verdict: lb.VerdictOf(reason)})
}

func (b remoteBalancer) FeedStarted(l lb.Lease, id lb.OriginID) {
	b.successor.reports.add(report{Kind: feedStarted, Lease: l, Origin: id})
}

func (b remoteBalancer) FeedEnded(l lb.Lease, id lb.OriginID, cause error) {
	r := report{Kind: feedEnded, Lease: l, Origin: id}
	if cause != nil {
		r.Cause = cause.Error()
	}
	b.successor.reports.add(r)
}

// StartGrace leaves a lost publisher's grace to the successor, which outlives this process.
func (b remoteBalancer) StartGrace(l lb.Lease) {
	b.successor.reports.add(report{Kind: publisherLost, Lease: l})
}
