package routing

import (
	"context"
	"errors"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// A guest that gets no media must not spend a token that its hook accepts only once; see [access.Consent].

// maxWaitingBytes is more than a viewer gets while it waits for a show: handshakes and master playlists.
const maxWaitingBytes = 256 << 10

// minMediaBytes is more than the metadata that an origin may send before it refuses a viewer.
const minMediaBytes = 512

// consentOf returns the zero consent, which keeps nothing, unless a hook may decide on a client.
func (g *gate) consentOf(req *proxy.Request) access.Consent {
	mayAskUpstream := g.upstream != nil && !req.IsRelayed() && g.rules.HasRules(false)
	if !g.hooksGuardPlaying() && !mayAskUpstream {
		return access.Consent{}
	}

	return g.rules.ConsentOf(req)
}

// decideWithConsent lets a yes of the hooks that the viewer has not used outweigh their no. The rules always apply.
//
//nolint:contextcheck // a consent waits a second at most
func (g *gate) decideWithConsent(ctx context.Context, id uint64, req proxy.Request) (verdict, error) {
	consent := g.consentOf(&req)
	req.Repeats = consent.IsKeptHere()

	p, refusal := g.decideWithUpstream(ctx, id, req)
	if refusal == nil && req.Repeats {
		consent.Use()
	} else if refusal == nil && req.Kind.IsPolled() && p.isFor(req.Stream) { // until NotePlayed, since guests may share a session
		consent.Keep(p.show)
	}

	if !errors.Is(refusal, proxy.ErrForbidden) || !consent.IsKept() {
		return p, refusal
	}

	req.Continues = true
	p, err := g.decideWithUpstream(ctx, id, req)
	if err != nil {
		return p, err
	}

	if !consent.HoldsFor(p.show.ID) {
		g.reportEnd(id, req, p, proxy.Usage{})
		return verdict{}, refusal
	}

	consent.Keep(p.show)
	if req.Kind.IsPolled() && p.show.IsOver { // the address may be that of a master, which leads to any show of its renditions
		g.reportEnd(id, req, p, proxy.Usage{})
		return verdict{}, proxy.ErrTooEarly
	}

	return p, nil
}

// isFor reports whether the hooks have said yes to this very stream. A request that bears its name may be admitted
// without that, as for a document, or for a file of another stream.
func (h hookedStreams) isFor(stream lb.Stream) bool {
	isSame := func(other lb.Stream) bool { return identify.Canonical(other) == identify.Canonical(stream) }

	return slices.ContainsFunc(h.hooked, isSame) || slices.ContainsFunc(h.hookedUpstream, isSame)
}

// hasPlayed reports whether a viewer has surely got media.
func hasPlayed(e *sessions.Entry) bool {
	cameEarly := show.Parse(e.Permit().Show()).IsOver

	return e.Bytes() > maxWaitingBytes || (e.Bytes() > 0 && !cameEarly)
}

// useConsent is for a viewer that has just got minMediaBytes.
func (s *session) useConsent() {
	g := &s.router.gate
	consent := g.consentOf(&s.Request)
	if consent == (access.Consent{}) || s.Request.Kind.IsPolled() {
		return
	}

	if !show.Parse(s.Permit().Show()).IsOver || g.isPublished(s.Request.Stream) {
		consent.Use()
	}
}

// settleConsent is for the end of an admitted session. A viewer that the operator has kicked must not come back by it.
func (s *session) settleConsent() {
	consent := s.router.gate.consentOf(&s.Request)
	hasMedia := s.Bytes() > maxWaitingBytes || (s.Bytes() >= minMediaBytes && !s.Request.Kind.IsPolled() && hasPlayed(&s.Entry))
	if hasMedia || errors.Is(s.endCause(), proxy.ErrKicked) {
		consent.Use()
		return
	}

	if s.hooked.isFor(s.Request.Stream) {
		consent.Keep(show.Parse(s.Permit().Show()))
	}
}

// NotePlayed notes that a viewer of HLS or DASH has got a list of segments.
func (r *Router) NotePlayed(req proxy.Request) { r.gate.consentOf(&req).Use() }
