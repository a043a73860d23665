package gate

import (
	"context"
	"errors"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/session/sessions"
)

// A guest that gets no media must not spend a token that its hook accepts only once; see [access.Consent].

// maxWaitingBytes is more than a viewer gets while it waits for a show: handshakes and master playlists.
const maxWaitingBytes = 256 << 10

// MinMediaBytes is more than the metadata that an origin may send before it refuses a viewer.
const MinMediaBytes = 512

// consentOf returns the zero consent, which keeps nothing, unless a hook may decide on a client.
func (g *Gate) consentOf(req *proxy.Request) access.Consent {
	mayAskUpstream := g.upstream != nil && !req.IsRelayed() && g.rules.HasRules(false)
	if !g.hooksGuardPlaying() && !mayAskUpstream {
		return access.Consent{}
	}

	return g.rules.ConsentOf(req)
}

// decideWithConsent lets a yes of the hooks that the viewer has not used outweigh their no. The rules always apply.
//
//nolint:contextcheck // a consent waits a second at most
func (g *Gate) decideWithConsent(ctx context.Context, id uint64, req proxy.Request) (verdict, error) {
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
	cameEarly := showIn(e).IsOver

	return e.Bytes() > maxWaitingBytes || (e.Bytes() > 0 && !cameEarly)
}

// NoteMedia is for a viewer that has just got [MinMediaBytes].
func (c *Client) NoteMedia() {
	req := &c.entry.Request

	consent := c.gate.consentOf(req)
	if consent == (access.Consent{}) || req.Kind.IsPolled() {
		return
	}

	if !showIn(c.entry).IsOver || c.gate.isPublished(req.Stream) {
		consent.Use()
	}
}

// settleConsent is for the end of an admitted session. A viewer that the operator has kicked must not come back by it.
func (c *Client) settleConsent() {
	e := c.entry
	consent := c.gate.consentOf(&e.Request)

	hasMedia := e.Bytes() > maxWaitingBytes || (e.Bytes() >= MinMediaBytes && !e.Request.Kind.IsPolled() && hasPlayed(e))
	if hasMedia || errors.Is(e.Owner.EndCause(), proxy.ErrKicked) {
		consent.Use()
		return
	}

	if c.hooked.isFor(e.Request.Stream) {
		consent.Keep(showIn(e))
	}
}

// NotePlayed notes that a viewer of HLS or DASH has got a list of segments.
func (g *Gate) NotePlayed(req proxy.Request) { g.consentOf(&req).Use() }
