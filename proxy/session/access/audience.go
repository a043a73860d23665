package access

import (
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/identify"
)

// Audience returns which viewers may play a stream, by the rules and the stream keys.
func (g *Guard) Audience(stream lb.Stream) proxy.Audience {
	stream = identify.Canonical(stream)
	audience := g.policy.Load().play.audience(stream)
	if _, isLocked := g.Keys().Lock(stream, false); isLocked {
		return max(audience, proxy.Admitted)
	}
	return audience
}

func (l *ruleList) audience(stream lb.Stream) proxy.Audience {
	if len(l.rules) == 0 {
		return proxy.Everyone
	}
	// A rule that admits a network is an exception to the later ones, which decide on all other clients.
	r := l.find(stream, func(r *rule) bool { return len(r.From) == 0 || r.Deny })
	switch {
	case r == nil, r.Deny:
		return proxy.SomeNetworks
	case r.selects():
		return proxy.Admitted
	default:
		return proxy.Everyone
	}
}
