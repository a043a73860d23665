package routing

import (
	"context"

	"srsx/proxy"
)

// GuardsPublishing reports whether a publisher needs this peer's permission.
func (r *Router) GuardsPublishing() bool { return r.Guards(true) }

// GuardsPlaying reports whether a player needs this peer's permission.
func (r *Router) GuardsPlaying() bool { return r.Guards(false) }

// GuardsAny reports whether publishers or players need this peer's permission.
func (r *Router) GuardsAny() bool { return r.GuardsPublishing() || r.GuardsPlaying() }

// AuthorizePlayer applies the access rules and the on_play hook, if any, to a request within a session.
func (r *Router) AuthorizePlayer(ctx context.Context, req proxy.Request) error {
	if !r.GuardsPlaying() {
		return nil
	}

	return r.Authorize(ctx, req)
}
