package access

import (
	"srsx/lb"
	"srsx/proxy/gate/identify"
)

// Audience says which viewers may play a stream, as far as a shared cache must know.
type Audience int

// The audiences, from the widest to the narrowest.
const (
	Everyone     Audience = iota
	Guests                // clients with a key, a signature or a hook's consent, from any network
	SomeNetworks          // some networks are refused whatever they show
)

// Audience returns which viewers may play a stream, by the rules and the stream keys.
func (g *Guard) Audience(stream lb.Stream) Audience {
	upstream := g.protectionUpstream(stream)
	stream = identify.Canonical(stream)
	audience := max(g.policy.Load().play.audience(stream), upstream.Audience)
	if _, isLocked := g.Keys().Lock(stream, false); isLocked {
		return max(audience, Guests)
	}
	return audience
}

func (l *ruleList) audience(stream lb.Stream) Audience {
	if len(l.rules) == 0 {
		return Everyone
	}

	r := l.forStrangers(stream)
	switch {
	case r == nil, r.Deny:
		return SomeNetworks
	case r.selects():
		return Guests
	default:
		return Everyone
	}
}

// forStrangers returns the rule for the clients of most networks, or nil. A rule that admits a network is an exception
// to the later ones, which decide on all other clients.
func (l *ruleList) forStrangers(stream lb.Stream) *rule {
	return l.find(stream, func(r *rule) bool { return len(r.From) == 0 || r.Deny })
}
