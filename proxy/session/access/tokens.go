package access

import (
	"context"
	"encoding/json"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
)

// Each peer has its own API tokens, but a preview plays at all peers. A peer decides alone on a token that it
// has, or has had since its start. About any other it asks its peers.

const (
	tokenDigestSize = 16 // hexadecimal digits

	// TokenInterval is how long the peers' answer about a token counts.
	TokenInterval = 2 * time.Second
)

// tokens are the API tokens that may make previews. Only a valid signature adds to answers.
type tokens struct {
	mu      sync.Mutex
	own     map[string]bool        // guarded by mu; by secret; false: it was removed
	answers map[string]tokenAnswer // guarded by mu; by digest
}

type tokenAnswer struct {
	isValid bool
	at      time.Time
}

func newTokens() *tokens {
	return &tokens{own: make(map[string]bool), answers: make(map[string]tokenAnswer)}
}

// SetTokens replaces the secrets of the API tokens that may make previews.
func (g *Guard) SetTokens(secrets []string) {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	for secret := range g.tokens.own {
		g.tokens.own[secret] = false
	}
	for _, secret := range secrets {
		g.tokens.own[secret] = true
	}
}

// digestOfToken is keyed, so that a preview's address does not help to guess a weak token.
func (g *Guard) digestOfToken(secret string) string {
	return signatureOf(g.previewSecret(), "token "+secret, 0, lb.Stream{})[:tokenDigestSize]
}

func (g *Guard) findOwnToken(digest string) (isValid, found bool) {
	g.tokens.mu.Lock()
	defer g.tokens.mu.Unlock()

	for secret, isValid := range g.tokens.own {
		if g.digestOfToken(secret) == digest {
			return isValid, true
		}
	}
	return false, false
}

// hasToken may wait for other peers, up to lookupTimeout.
func (g *Guard) hasToken(digest string) bool {
	isValid, found := g.findOwnToken(digest)
	if found || g.peers.Ask == nil {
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

	message, _ := json.Marshal(question{Token: digest}) // cannot fail
	for _, answer := range g.peers.Ask(ctx, message) {
		if string(answer) == "true" {
			return true
		}
	}
	return false
}

func (g *Guard) answerToken(digest string) []byte {
	isValid, _ := g.findOwnToken(digest)
	return strconv.AppendBool(nil, isValid)
}
