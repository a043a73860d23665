package access

import (
	"slices"

	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// Recheck returns why the session of a grant must end, or nil. Only a revoked stream key or a removed token
// ends one: new rules and expiry apply to new clients, and the gate applies new locks.
// It may wait a second for other peers.
func (g *Guard) Recheck(grant proxy.Grant, publish bool) error {
	switch {
	case grant.KeyID != "" && g.Keys().IsRevoked(grant.KeyID):
		return proxy.ErrRevoked
	case grant.Edge != "" && !g.edges.has(grant.Edge):
		return proxy.ErrEdgeRemoved
	case g.peers.Upstream != nil && grant.By != proxy.ByToken:
		return g.peers.Upstream.Recheck(grant)
	case grant.Token != "" && !g.hasTokenOf(grant):
		return proxy.ErrTokenRemoved
	case grant.By == "" && g.hasNoKeyLeft(grant, publish):
		return proxy.ErrRevoked
	default:
		return nil
	}
}

// hasNoKeyLeft reports whether a client cannot have a valid key, whichever it has shown.
func (g *Guard) hasNoKeyLeft(grant proxy.Grant, publish bool) bool { //nolint:revive // publish is the direction
	owner, isLocked := g.Keys().Lock(identify.Canonical(grant.Stream), publish)
	if !isLocked || len(g.Keys().IDsOf(owner, publish, 1)) > 0 {
		return false
	}

	rules := g.policy.Load().of(publish).reachable(owner)
	return !slices.ContainsFunc(rules, func(r *rule) bool { return len(r.Keys)+len(r.Secrets) > 0 })
}

// WatchRules returns a function that reports whether the rules have been replaced since this call.
func (g *Guard) WatchRules() (haveChanged func() bool) {
	before := g.policy.Load()

	return func() bool { return g.policy.Load() != before }
}
