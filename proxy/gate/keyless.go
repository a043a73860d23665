package gate

import (
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/session/sessions"
)

// A lock for players also holds for those that came before it. Each peer compares its viewers with its own copy of the
// locks. An edge with a token has no copy, so upstream tells it which of its streams are locked.

// IsLocked reports whether the viewers of a stream need a key, by this peer's copy of the locks.
func (g *Gate) IsLocked(stream lb.Stream) bool {
	_, isLocked := g.rules.Keys().Lock(identify.Canonical(stream), false)

	return isLocked
}

// ApplyUpstreamLocks ends the viewers that have no credentials for streams which upstream has locked.
// It asks upstream about each viewer that shows some.
func (g *Gate) ApplyUpstreamLocks(locked map[lb.Stream]bool) {
	isLocked := func(stream lb.Stream) bool { return locked[stream] }

	for _, e := range g.table.All() {
		if !e.IsKeyless() || !slices.ContainsFunc(e.Readings(), isLocked) {
			continue
		}

		if access.ShowsCredentials(&e.Request) {
			g.checkKeyless(e)
		} else {
			g.table.End(e.ID, proxy.ErrLocked)
		}
	}
}

// applyLocks ends those of some sessions that are viewers without credentials, and may get a locked stream.
func (g *Gate) applyLocks(among ...*sessions.Entry) {
	if !g.rules.Keys().HasLocks(false) {
		return
	}

	known := make(map[lb.Stream]bool) // a stream has many viewers
	isLocked := func(stream lb.Stream) bool {
		locked, isKnown := known[stream]
		if !isKnown {
			locked = g.IsLocked(stream)
			known[stream] = locked
		}

		return locked
	}

	for _, e := range among {
		if !e.IsKeyless() {
			continue
		}

		mayGetAnyStream := e.Request.Unclear != nil
		if mayGetAnyStream || slices.ContainsFunc(e.Readings(), isLocked) {
			g.checkKeyless(e)
		}
	}
}

// checkKeyless decides on a viewer as on a new one. It may have credentials that nothing has asked for so far, such as a
// key that this peer had not heard of. The hooks are not asked again, because its token may work only once.
func (g *Gate) checkKeyless(e *sessions.Entry) {
	req := e.Request
	req.Permit = nil

	grant, _, err := g.ExplainAccess(req)
	if err != nil {
		g.table.End(e.ID, proxy.ErrLocked)
		return
	}

	if !grant.IsKeyless() { // so that a revocation finds it
		grant.Edge = e.Grant().Edge
		amend(e, func(t *mint.Terms) { t.Grant = grant })
	}
}
