package access

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/inet"
	"srsx/proxy/lru"
)

// An edge's token opens its link, and never travels with media. It signs two things instead:
//
//   - The proof of a pull, which plays one stream past all rules and hooks; see [Guard.SignPull].
//   - The pass of a client that the edge relays, such as a publisher. It only states the client's address. The
//     client must pass the rules and hooks here, with its own credentials.

// EdgeToken is a token with the role edge.
type EdgeToken struct {
	Name   string
	Secret string
	From   inet.Networks // empty: all

	isHash bool // Secret is a [streamkey.EdgeToken.Hash], which opens no link
}

// is reports whether a client has shown the token itself.
func (t EdgeToken) is(shown string) bool {
	if t.isHash {
		sum := sha256.Sum256([]byte(shown))
		shown = string(sum[:])
	}

	return hmac.Equal([]byte(t.Secret), []byte(shown))
}

func (t EdgeToken) allows(addr netip.Addr) bool { return len(t.From) == 0 || t.From.Contains(addr) }

// digestOfEdge is the same at all peers. It changes with the secret, even if the token keeps its name.
func digestOfEdge(secret string) string {
	return signatureOf(secret, "edge", 0, lb.Stream{})[:tokenDigestSize]
}

type edgeTokens struct {
	stored streamkey.Keys
	users  lru.Cache[netip.Addr, string] // the digest of the token that an address has used last

	mu       sync.Mutex // guards the rest
	ofFile   []EdgeToken
	byDigest map[string]EdgeToken // of the file and the store; never changed in place
	outdated <-chan struct{}
}

func newEdgeTokens(stored streamkey.Keys) *edgeTokens {
	const maxUsers = 1 << 12

	t := &edgeTokens{stored: stored}
	t.load()
	t.users = lru.New[netip.Addr, string](maxUsers)

	return t
}

// load needs t.mu.
func (t *edgeTokens) load() {
	t.outdated = t.stored.EdgeTokensChanged()

	t.byDigest = make(map[string]EdgeToken)
	for _, token := range t.stored.EdgeTokens() {
		t.byDigest[digestOfEdge(token.Hash)] = EdgeToken{Name: token.Name, Secret: token.Hash, isHash: true}
	}
	for _, token := range t.ofFile {
		t.byDigest[digestOfEdge(token.Secret)] = token
	}
}

// all returns the tokens by digest. It never lags behind the store.
func (t *edgeTokens) all() map[string]EdgeToken {
	t.mu.Lock()
	defer t.mu.Unlock()

	select {
	case <-t.outdated:
		t.load()
	default:
	}

	return t.byDigest
}

func (t *edgeTokens) has(digest string) bool {
	_, found := t.all()[digest]

	return found
}

// find returns the token that a client has proved to have, and its digest, which is "" without one.
func (t *edgeTokens) find(client netip.Addr, isProved func(EdgeToken) bool) (_ EdgeToken, digest string) {
	for digest, token := range t.all() {
		if token.allows(client) && isProved(token) {
			t.users.Add(client, digest)
			return token, digest
		}
	}

	return EdgeToken{}, ""
}

// SetEdgeTokens replaces the edges' tokens of the configuration file. Call it before [Guard.SetTokens], which announces the change.
func (g *Guard) SetEdgeTokens(tokens []EdgeToken) {
	g.edges.mu.Lock()
	defer g.edges.mu.Unlock()

	g.edges.ofFile = tokens
	g.edges.load()
}

// HasEdgeTokens reports whether edges can link to this peer.
func (g *Guard) HasEdgeTokens() bool { return len(g.edges.all()) > 0 }

// FindEdgeToken returns the token with a secret, if a client at that address may use it.
func (g *Guard) FindEdgeToken(secret string, client netip.Addr) (token EdgeToken, found bool) {
	token, digest := g.edges.find(client, func(t EdgeToken) bool { return t.is(secret) })

	return token, digest != ""
}

// IsEdge reports whether an address has used an edge's token that is still valid.
func (g *Guard) IsEdge(addr netip.Addr) bool {
	digest, found := g.edges.users.Peek(addr)

	return found && g.edges.has(digest)
}

// applyEdgeProof admits the pull of an edge with a token, and reports whether the request is one.
func (c *check) applyEdgeProof() bool {
	if len(c.macs) == 0 || c.request.AtEdge != nil {
		return false
	}

	_, c.grant.Edge = c.guard.edges.find(c.request.Client.Addr(), func(t EdgeToken) bool { return c.provesPull(c.own, []string{t.Secret}) })

	return c.grant.Edge != ""
}

// SignPass returns the pass of a client that this edge relays, or "" if it has no token.
func (g *Guard) SignPass(client netip.AddrPort) string {
	if g.peers.Upstream == nil {
		return ""
	}

	binary, _ := client.MarshalBinary() // never fails
	address := hex.EncodeToString(binary)

	return address + "-" + passMAC(g.peers.Upstream.Token(), address)
}

func passMAC(secret, address string) string {
	const size = 32 // hexadecimal digits

	return signatureOf(secret, "pass "+address, 0, lb.Stream{})[:size]
}

// ApplyPass gives a request with a pass the address of its real client. The error wraps [proxy.ErrForbidden].
func (g *Guard) ApplyPass(r *proxy.Request) error {
	if r.Pass == "" {
		return nil
	}

	address, mac, _ := strings.Cut(r.Pass, "-")
	token, digest := g.edges.find(r.Client.Addr(), func(t EdgeToken) bool { return hmac.Equal([]byte(mac), []byte(passMAC(t.Secret, address))) })

	var client netip.AddrPort
	binary, _ := hex.DecodeString(address) // the next step fails then
	if digest == "" || client.UnmarshalBinary(binary) != nil {
		return fmt.Errorf("%w: access: the client comes through an edge whose token this peer does not have", proxy.ErrForbidden)
	}

	r.Client = ClientBehind(r.Client, client)
	r.FromPeer = true
	r.AtEdge = &proxy.AtEdge{Name: token.Name, Token: digest}

	return nil
}

// ClientBehind returns the address that counts for a client of an edge. The edge's host is not this one, and the
// private networks of an edge on the internet are not the cluster's. Such a client gets the edge's address.
func ClientBehind(edge, claimed netip.AddrPort) netip.AddrPort {
	addr := claimed.Addr().Unmap().WithZone("")
	if !addr.IsValid() || addr.IsUnspecified() || reachOf(addr) < reachOf(edge.Addr()) {
		return edge
	}

	return netip.AddrPortFrom(addr, claimed.Port())
}

// reachOf is 0 for an address within one host, 1 within a private network, and 2 on the internet or unknown.
func reachOf(addr netip.Addr) int {
	switch {
	case addr.IsUnspecified():
		return 2
	case addr.IsLoopback():
		return 0
	case addr.IsPrivate(), !addr.IsGlobalUnicast():
		return 1
	default:
		return 2
	}
}
