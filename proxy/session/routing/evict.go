package routing

import (
	"context"
	"errors"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/gate"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/recovery"
	"srsx/proxy/session/sessions"
)

// replaceEarlier ends a silent or lost publisher for an encoder that returns. It fails if the publisher of a guarded
// stream still sends; see package gate.
func (r *Router) replaceEarlier(ctx context.Context, s *session) error {
	var dropping sync.WaitGroup // at the same time, because both wait for a dead peer
	defer dropping.Wait()

	dropping.Go(func() { s.dropOrphan(ctx) })

	evicting, cancel := context.WithTimeout(ctx, sessions.MaxSilence+time.Second)
	defer cancel()

	isOfShow := s.contested && s.isNewEncoder() && r.config.Shows.IsGuarded(s.Request.Stream)
	if !isOfShow && (!s.contested || r.config.graceOf(s.Request.Stream) <= 0) {
		return nil
	}

	returning := &recoverer{session: s, machine: recovery.Machine{State: recovery.Returning}}
	_ = follow.Drive(evicting, returning) // it has no error

	hasHeardRival := returning.rivalSilence > 0 && evicting.Err() == nil
	if isOfShow && hasHeardRival {
		return gate.ErrShowIsTaken
	}

	r.endGrace(s.Request.Stream, func(g *Grace) bool { return s.proof().Match(g.Credentials) })

	return nil
}

// dropOrphan may take all of the encoder's time. If it gave up earlier, the origin would refuse the encoder, whose next
// attempt would have to begin the proof again.
func (s *session) dropOrphan(ctx context.Context) {
	defer panics.Recover(nil)

	lease, _ := s.Lease()
	drop := s.connector.config.DropOrphan
	if drop == nil || lease.Created || s.Request.IsResumed() {
		return
	}

	ctx, stop := s.untilOriginIsDown(ctx)
	defer stop()

	drop(ctx, lease)
}

var errPeerSilent = errors.New("the peer of one of its publishers is silent")

// untilOriginIsDown limits the wait for a silent peer. If the origin has gone with that peer's host, it has no
// earlier publisher that could be in the way.
func (s *session) untilOriginIsDown(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)

	watch := time.AfterFunc(peerAnswerTime, func() {
		defer cancel()

		s.connector.Balancer().Suspect(s.Origin().ID, errPeerSilent)
		for ctx.Err() == nil && !s.isOriginDown() {
			jobs.Sleep(ctx, peerAnswerTime/5)
		}
	})

	return ctx, func() {
		watch.Stop()
		cancel()
	}
}

func (s *session) isOriginDown() bool {
	o, isKnown := s.connector.Balancer().Origin(s.Origin().ID)

	return isKnown && o.State == lb.Down
}

// proof is what a new publisher must share with the one that it replaces. The origin has not seen it yet, and may
// refuse it. So it needs the same credentials, unless this peer has authenticated it.
func (s *session) proof() sessions.Credentials {
	if s.Grant().IsAuthenticated() || s.Request.IsResumed() { // the origin has accepted a resumed one
		return sessions.AnyCredentials
	}

	return s.Credentials
}

// evictSilent carries out [recovery.Evict], and returns for how long the earlier publisher has been silent.
func (s *session) evictSilent(ctx context.Context) time.Duration {
	silence := s.router.EvictSilent(s.Request.Stream, s.proof())
	if ask := s.connector.config.EvictElsewhere; silence == 0 && ask != nil {
		limited, stop := s.untilOriginIsDown(ctx)
		defer stop()

		return ask(limited, s.Request.Stream, s.proof())
	}

	return silence
}
