package srt

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
)

// retryInterval is the least time between a failure of an origin and the next try to join it.
const retryInterval = time.Second

// wake makes follow run once more. A flow at rest has no goroutine.
func (f *flow) wake() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.woken = true
	if !f.following && !f.closed {
		f.following = true
		f.server.running.Go(f.follow)
	}
}

// follow makes the legs match the session's targets.
func (f *flow) follow() {
	defer panics.Recover(f.abort)
	ctx := f.session.Context()
	for {
		f.mu.Lock()
		again := f.woken && !f.closed
		failed := f.failed
		if again {
			f.failed = nil
		}
		f.woken = false
		f.following = again
		f.mu.Unlock()
		if !again {
			return
		}
		for _, l := range failed {
			if err := f.replace(ctx, l); err != nil {
				f.end(err, toClient|toOrigin)
			}
		}
		for _, l := range f.currentLegs() {
			f.advance(l, f.session.Targets().Role(l.origin.ID))
		}
		targets := f.session.Targets()
		for i := range targets {
			if o := targets[i].Origin; targets[i].Role != proxy.Leaving && f.mayJoin(o) {
				f.join(ctx, o)
			}
		}
	}
}

func (f *flow) currentLegs() []*leg {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.legs
}

func (f *flow) uses(o lb.Origin) bool {
	return slices.ContainsFunc(f.currentLegs(), func(l *leg) bool { return l.origin.ID == o.ID })
}

// mayJoin reports whether to dial a target now. Failures come first: the origin may have dismissed
// the client.
func (f *flow) mayJoin(o lb.Origin) bool {
	if f.uses(o) || (o.ID == f.avoided && time.Since(f.avoidedAt) < retryInterval) {
		return false
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.failed) == 0 && len(f.legs) > 0 && (f.request.Publish || len(f.legs) == 1)
}

// avoid gives the placement time to reflect a failure.
func (f *flow) avoid(o lb.Origin) {
	f.avoided = o.ID
	f.avoidedAt = time.Now()
	time.AfterFunc(retryInterval, f.wake)
}

// replace handles a failed leg. An error ends the flow.
func (f *flow) replace(ctx context.Context, l *leg) error {
	f.avoid(l.origin)
	cause := l.err
	hasOthers := len(f.currentLegs()) > 0
	switch {
	case l.role == proxy.Joining && hasOthers:
		if errors.Is(cause, errOriginEnded) {
			cause = fmt.Errorf("%w: %w", proxy.ErrRefused, cause)
		}
		f.session.Joined(l.origin, cause)
		return nil
	case l.role == proxy.Leaving && hasOthers:
		f.session.Left(l.origin)
		return nil
	case errors.Is(cause, errOriginGone), errors.Is(cause, errOriginSilent):
		cause = fmt.Errorf("%w: %w", proxy.ErrOriginLost, cause)
	}
	return f.failOver(ctx, l.origin, cause)
}

// failOver connects to the origin that the session finds after a failure.
func (f *flow) failOver(ctx context.Context, from lb.Origin, cause error) error {
	for {
		if err := f.findOrigin(ctx, from, cause); err != nil {
			return err
		}
		from = f.session.Origin()
		if f.uses(from) || (!f.request.Publish && len(f.currentLegs()) > 0) {
			return nil
		}
		cause = f.redial(ctx, from, proxy.Live)
		if !errors.Is(cause, proxy.ErrUnreachable) && !f.mayBeEarly(cause) {
			return cause
		}
	}
}

// findOrigin returns nil when the session has an origin to dial.
func (f *flow) findOrigin(ctx context.Context, from lb.Origin, cause error) error {
	if f.mayBeEarly(cause) {
		time.Sleep(2 * resendInterval)
		return context.Cause(ctx)
	}
	err := f.session.Recover(ctx, from, cause)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.recovered = time.Now()
	f.nextThen = f.next
	return err
}

// mayBeEarly reports whether the next origin may have refused a player only because the publisher
// has not arrived yet. SRS lets such a player wait, but other origins do not.
func (f *flow) mayBeEarly(cause error) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	refused := errors.Is(cause, errOriginEnded) || errors.Is(cause, proxy.ErrRefused)
	return refused && !f.request.Publish && f.next == f.nextThen && time.Since(f.recovered) < maxOriginSilence
}

// join connects to a further origin. advance reports it after the join time.
func (f *flow) join(ctx context.Context, o lb.Origin) {
	if err := f.redial(ctx, o, proxy.Joining); err != nil {
		f.avoid(o)
		f.session.Joined(o, err)
		return
	}
	time.AfterFunc(f.server.config.JoinTime, f.wake)
}

func (f *flow) redial(ctx context.Context, o lb.Origin, role proxy.Role) error {
	ctx, cancel := context.WithTimeout(ctx, f.server.config.HandshakeTimeout)
	defer cancel()
	return f.dialOrigin(ctx, o, role)
}

// advance takes a leg one step towards its origin's role.
func (f *flow) advance(l *leg, role proxy.Role) {
	switch config := &f.server.config; {
	case role == proxy.Gone:
		l.fail(proxy.ErrOriginLost)
	case l.role == proxy.Joining:
		if time.Since(l.since) >= config.JoinTime {
			l.role = proxy.Live
			if legs := f.currentLegs(); !f.request.Publish && len(legs) > 1 {
				legs[0].close(true, nil)
			}
			f.session.Joined(l.origin, nil)
		}
	case role != proxy.Leaving, !f.request.Publish:
		l.role = proxy.Live
	case l.role != proxy.Leaving:
		l.role = proxy.Leaving
		l.since = time.Now()
		time.AfterFunc(config.Overlap, f.wake)
	case time.Since(l.since) >= config.Overlap && len(f.currentLegs()) > 1:
		if l.close(true, nil) {
			f.session.Left(l.origin)
		}
	}
}
