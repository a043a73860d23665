package access

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
)

// Each peer has its own API tokens, but a preview plays at all peers. A peer decides alone on a token that it
// has, or has had since its start. About any other it asks its peers.

const callHasToken = group.Call[string, bool](group.HasToken)

const (
	tokenDigestSize = 16 // hexadecimal digits

	// TokenInterval is how long the peers' answer about a token counts.
	TokenInterval = 2 * time.Second
)

// tokens are the API tokens. Only a valid signature adds to answers.
type tokens struct {
	mu      sync.Mutex             // guards the rest
	own     map[string]bool        // those that may make previews, by secret; false: it was removed
	readers map[string]bool        // those that may read, by digestOfCaller
	answers map[string]tokenAnswer // by digest
	changed chan struct{}
}

type tokenAnswer struct {
	isValid bool
	at      time.Time
}

func newTokens() *tokens {
	return &tokens{own: make(map[string]bool), answers: make(map[string]tokenAnswer), changed: make(chan struct{})}
}

// SetTokens replaces the secrets of the API tokens that may make previews, and of those that may only read.
func (g *Guard) SetTokens(writers, readers []string) {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	for secret := range g.tokens.own {
		g.tokens.own[secret] = false
	}
	for _, secret := range writers {
		g.tokens.own[secret] = true
	}

	g.tokens.readers = make(map[string]bool)
	for _, secret := range slices.Concat(writers, readers) {
		g.tokens.readers[digestOfCaller(secret)] = true
	}

	close(g.tokens.changed)
	g.tokens.changed = make(chan struct{})
}

// TokensChanged returns a channel that is closed at the next [Guard.SetTokens].
func (g *Guard) TokensChanged() <-chan struct{} {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	return g.tokens.changed
}

// GrantOfCaller returns the grant of a caller that the API has admitted by a token. It is only for this process.
func GrantOfCaller(secret string) proxy.Grant {
	return proxy.Grant{By: proxy.ByToken, Token: digestOfCaller(secret)}
}

// digestOfCaller does not depend on the cluster's secret, which changes when the peer joins.
func digestOfCaller(secret string) string { return signatureOf(secret, "caller", 0, lb.Stream{}) }

// hasTokenOf reports whether the token of a grant may still do what it was admitted for.
func (g *Guard) hasTokenOf(grant proxy.Grant) bool {
	if grant.By != proxy.ByToken {
		return g.hasToken(grant.Token)
	}

	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	return g.tokens.readers[grant.Token]
}

// digestOfToken is keyed, so that a preview's address does not help to guess a weak token.
func (g *Guard) digestOfToken(secret string) string {
	return signatureOf(g.previewSecret(), "token "+secret, 0, lb.Stream{})[:tokenDigestSize]
}

// findOwnToken also takes the start of a digest.
func (g *Guard) findOwnToken(digest string) (isValid, found bool) {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	for secret, isValid := range g.tokens.own {
		if strings.HasPrefix(g.digestOfToken(secret), digest) {
			return isValid, true
		}
	}
	return false, false
}

// hasToken may wait for other peers, up to lookupTimeout.
func (g *Guard) hasToken(digest string) bool {
	isValid, found := g.findOwnToken(digest)
	if found || g.peers.Group.IsSingle() {
		return isValid
	}

	g.tokens.mu.Lock()
	last := g.tokens.answers[digest]
	g.tokens.mu.Unlock()
	if time.Since(last.at) < TokenInterval {
		return last.isValid
	}

	isValid = g.askForToken(digest)

	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()
	g.tokens.answers[digest] = tokenAnswer{isValid, time.Now()}
	return isValid
}

func (g *Guard) askForToken(digest string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()

	for reply := range callHasToken.AskEach(ctx, g.peers.Group.Others(), digest) {
		if reply.Answer {
			return true
		}
	}
	return false
}

func (g *Guard) answerToken(digest string) bool {
	isValid, _ := g.findOwnToken(digest)
	return isValid
}
