package access

import (
	"time"

	"srsx/proxy"
	"srsx/proxy/gate/show"
)

// Consent is what the peers remember of the hooks' yes to one token, at one address and for one stream.
//
// A hook may accept a token only once, and a guest that comes early gets no media for it. So the yes is kept until it
// is used. It then outweighs a no, for one show. A second yes proves that the token is not of that kind, so the hook's
// next word is final.
//
// Each fact is a visit. So it lasts while the address has a session, and for a short time afterwards.
type Consent struct {
	guard  *Guard // nil: the client has no token
	client string // see clientDigest
	token  string
}

// The facts about a consent. None can be taken back, so used outweighs kept.
const (
	consentKept  = "kept"
	consentUsed  = "used"
	consentBound = "bound" // to a show; the same word with the show's ID says to which
)

// minConsentTime is how long a fact lasts if Config.Reconnect is less.
const minConsentTime = time.Minute

// ConsentOf returns the consent for the parameters of a viewer.
func (g *Guard) ConsentOf(r *proxy.Request) Consent {
	token := ownQuery(r.Query) + r.Bearer + r.Authorization
	if r.Publish || r.Permit != nil || token == "" {
		return Consent{}
	}

	return Consent{guard: g, client: clientDigest(r.Client.Addr(), r.Stream, false), token: token}
}

// Keep notes that the client has got no media of a show, which may be over.
func (c Consent) Keep(at show.Show) {
	if c.hasHere(consentUsed) {
		c.Use() // it must not expire first
		return
	}

	c.note(consentKept)
	if !at.IsOver {
		c.note(consentBound)
		c.note(consentBound + string(at.ID))
	}
}

// Use leaves each further decision to the hooks.
func (c Consent) Use() { c.note(consentUsed) }

// IsUsed reports whether Use was called. In a large cluster it may wait a second, as IsKept and HoldsFor may.
func (c Consent) IsUsed() bool { return c.guard == nil || c.has(consentUsed) }

// IsKept reports whether the client has a yes that it has not used.
func (c Consent) IsKept() bool { return c.has(consentKept) && !c.IsUsed() }

// IsKeptHere is IsKept without a question to other peers.
func (c Consent) IsKeptHere() bool { return c.hasHere(consentKept) && !c.hasHere(consentUsed) }

// HoldsFor reports whether a kept consent is for a show.
func (c Consent) HoldsFor(id show.ID) bool {
	return !c.has(consentBound) || c.has(consentBound+string(id))
}

func (c Consent) visit(fact string) visit { return visit{c.client, digest(fact + " " + c.token)} }

func (c Consent) has(fact string) bool { return c.guard != nil && c.guard.hasVisit(c.visit(fact)) }

func (c Consent) hasHere(fact string) bool {
	return c.guard != nil && c.guard.visits.left(c.visit(fact)) > 0
}

func (c Consent) note(fact string) {
	if c.guard != nil {
		c.guard.visits.begin(c.visit(fact), max(c.guard.Reconnect(), minConsentTime))
	}
}
