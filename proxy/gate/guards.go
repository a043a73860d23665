package gate

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/permits"
	"srsx/proxy/gate/show"
)

// GuardsPlaying reports whether a player needs this peer's permission.
func (g *Gate) GuardsPlaying() bool { return g.Guards(false) }

// GuardsAny reports whether publishers or players need this peer's permission.
func (g *Gate) GuardsAny() bool { return g.Guards(true) || g.Guards(false) }

// AuthorizePlayer applies the access rules and the on_play hook, if any, to a request within a session.
func (g *Gate) AuthorizePlayer(ctx context.Context, req proxy.Request) (*proxy.Permit, error) {
	if !g.GuardsPlaying() {
		return permits.Unguarded(), nil
	}

	return g.Authorize(ctx, req)
}

// Audience returns which viewers may get the media at a stream's address. It goes by the media, and not only by the
// name. An origin may still have the end of a private show there, or the files of a private stream of another app.
func (g *Gate) Audience(stream lb.Stream) access.Audience {
	audience := g.rules.Audience(stream)
	if audience != access.Everyone {
		return audience
	}

	if g.hooksGuardPlaying() || g.shows.Latest(stream) != (show.Show{}) || len(g.Namesakes(stream)) > 0 {
		return access.Guests
	}

	return access.Everyone
}

func (g *Gate) hooksGuardPlaying() bool { return g.admission != nil && g.admission.Decides(false) }
