package access

import (
	"crypto/hmac"
	"encoding/hex"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"

	lru "github.com/hashicorp/golang-lru/v2"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet"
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
}

func (t EdgeToken) allows(addr netip.Addr) bool { return len(t.From) == 0 || t.From.Contains(addr) }

// digestOfEdge is the same at all peers. It changes with the secret, even if the token keeps its name.
func digestOfEdge(secret string) string {
	return signatureOf(secret, "edge", 0, lb.Stream{})[:tokenDigestSize]
}

type edgeTokens struct {
	byDigest atomic.Pointer[map[string]EdgeToken]
	users    *lru.Cache[netip.Addr, string] // the digest of the token that an address has used last
}

func newEdgeTokens() *edgeTokens {
	const maxUsers = 1 << 12

	t := &edgeTokens{}
	t.byDigest.Store(new(map[string]EdgeToken))
	t.users, _ = lru.New[netip.Addr, string](maxUsers) // fails only without a size

	return t
}

func (t *edgeTokens) has(digest string) bool {
	_, found := (*t.byDigest.Load())[digest]

	return found
}

// find returns the token that a client has proved to have, and its digest, which is "" without one.
func (t *edgeTokens) find(client netip.Addr, isProved func(secret string) bool) (_ EdgeToken, digest string) {
	for digest, token := range *t.byDigest.Load() {
		if token.allows(client) && isProved(token.Secret) {
			t.users.Add(client, digest)
			return token, digest
		}
	}

	return EdgeToken{}, ""
}

// SetEdgeTokens replaces the tokens of edges. Call it before [Guard.SetTokens], which announces the change.
func (g *Guard) SetEdgeTokens(tokens []EdgeToken) {
	byDigest := make(map[string]EdgeToken, len(tokens))
	for _, token := range tokens {
		byDigest[digestOfEdge(token.Secret)] = token
	}

	g.edges.byDigest.Store(&byDigest)
}

// HasEdgeTokens reports whether edges can link to this peer.
func (g *Guard) HasEdgeTokens() bool { return len(*g.edges.byDigest.Load()) > 0 }

// FindEdgeToken returns the token with a secret, if a client at that address may use it.
func (g *Guard) FindEdgeToken(secret string, client netip.Addr) (token EdgeToken, found bool) {
	token, digest := g.edges.find(client, func(own string) bool { return hmac.Equal([]byte(own), []byte(secret)) })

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

	_, c.grant.Edge = c.guard.edges.find(c.request.Client.Addr(), func(secret string) bool { return c.provesPull(c.own, []string{secret}) })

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
	token, digest := g.edges.find(r.Client.Addr(), func(secret string) bool { return hmac.Equal([]byte(mac), []byte(passMAC(secret, address))) })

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
