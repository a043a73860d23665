package routing

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
)

// GuardsPlaying reports whether a player needs this peer's permission.
func (r *Router) GuardsPlaying() bool { return r.Guards(false) }

// GuardsAny reports whether publishers or players need this peer's permission.
func (r *Router) GuardsAny() bool { return r.Guards(true) || r.Guards(false) }

// AuthorizePlayer applies the access rules and the on_play hook, if any, to a request within a session.
func (r *Router) AuthorizePlayer(ctx context.Context, req proxy.Request) (*proxy.Permit, error) {
	if !r.GuardsPlaying() {
		return proxy.UnguardedPermit(), nil
	}

	return r.Authorize(ctx, req)
}

// Audience returns which viewers may get the media at a stream's address.
func (r *Router) Audience(stream lb.Stream) access.Audience { return r.gate.audience(stream) }

// audience goes by the media, and not only by the name. An origin may still have the end of a private show there, or
// the files of a private stream of another app.
func (g *gate) audience(stream lb.Stream) access.Audience {
	audience := g.rules.Audience(stream)
	if audience != access.Everyone {
		return audience
	}

	if g.hooksGuardPlaying() || g.shows.Latest(stream) != (show.Show{}) || len(g.namesakesOf(stream)) > 0 {
		return access.Guests
	}

	return access.Everyone
}

func (g *gate) hooksGuardPlaying() bool { return g.admission != nil && g.admission.Decides(false) }
