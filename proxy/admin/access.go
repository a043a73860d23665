package admin

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"maps"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"

	"srsx/lb"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/listen"
)

// Access holds the API's access rules.
type Access struct {
	Token         string            // has the role Write; may be empty
	RegisterToken string            // has the role Register; may be empty
	Tokens        []Token           // further, named tokens
	Hosts         []string          // allowed Host names, besides localhost and IP addresses
	From          identify.Networks // allowed callers, besides this host; empty: all
	Origins       OriginAuth
}

// Token is a secret that grants a role.
type Token struct {
	Name   string // for the log; two tokens share it during rotation
	Role   Role
	Secret string
	From   identify.Networks // allowed callers; empty: all
}

// Role is the permission that a token grants.
type Role string

// The roles. Write includes the others.
const (
	Read     Role = "read"
	Write    Role = "write"
	Register Role = "register"
)

// thisHost names a local caller without a token in the audit log.
const thisHost = "this host"

// snapshotPath needs the role Write even for GET, because a snapshot contains secrets.
const snapshotPath = "/api/v1/snapshot"

// admit authorizes a request and returns the caller's name. It refuses cross-site requests and DNS
// rebinding.
func (a Access) admit(r *http.Request) (by string, err error) {
	by, err = a.authenticate(r)
	if err != nil {
		return by, err
	}
	if !a.sameOrigin(r) {
		return by, refuse(http.StatusForbidden, "request comes from a page of another site")
	}
	if r.Method == http.MethodPut || r.Method == http.MethodPost {
		if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || (kind != "application/json" && kind != snapshotType) {
			return by, refuse(http.StatusUnsupportedMediaType, "Content-Type must be application/json")
		}
	}
	return by, nil
}

// authenticate accepts a caller on this host, or a token with a sufficient role.
func (a Access) authenticate(r *http.Request) (by string, err error) {
	secret := bearer(r)
	if secret == "" {
		switch {
		case !fromThisHost(r):
			return "", refuse(http.StatusUnauthorized, "a token is needed from another host (Authorization: Bearer)")
		case !a.knownHost(r.Host):
			return "", refuse(http.StatusForbidden, "Host is not a name of this peer")
		default:
			return thisHost, nil
		}
	}
	token, ok := a.find(secret, addrOf(r))
	switch {
	case !ok || token.Role == Register:
		return "", refuse(http.StatusUnauthorized, "wrong token")
	case token.Role == Read && (isWrite(r) || r.URL.Path == snapshotPath):
		return token.Name, refuse(http.StatusForbidden, "token "+token.Name+" is for reading")
	default:
		return token.Name, nil
	}
}

// isWrite reports whether a request may change something.
func isWrite(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }

func (a Access) find(secret string, caller netip.Addr) (found Token, ok bool) {
	all := append([]Token{{Name: "token", Role: Write, Secret: a.Token}, {Name: "register-token", Role: Register, Secret: a.RegisterToken}}, a.Tokens...)
	for _, token := range all { // no early exit, so that the time is constant
		if secretsEqual(secret, token.Secret) && (len(token.From) == 0 || token.From.Contains(caller)) && !ok {
			found = token
			ok = true
		}
	}
	return found, ok
}

// registration authenticates a registration and returns the caller's name.
func (a Access) registration(r *http.Request) (by string, hasToken bool, err error) {
	for _, secret := range []string{r.PathValue("token"), bearer(r)} {
		if token, ok := a.find(secret, addrOf(r)); ok && token.Role != Read {
			return token.Name, true, nil
		}
	}
	if !a.RegistrationIsOpen() {
		if strings.HasPrefix(r.URL.Path, hooksPath) {
			return "", false, refuse(http.StatusUnauthorized, "a hook needs the register token in its path: "+hooksPath+"/TOKEN")
		}
		return "", false, refuse(http.StatusUnauthorized, "registration needs the token in its path: /api/v1/srs/register/TOKEN, or in Authorization: Bearer")
	}
	return "anybody", false, nil
}

// RegistrationIsOpen reports whether registration needs no token.
func (a Access) RegistrationIsOpen() bool {
	return a.RegisterToken == "" && !slices.ContainsFunc(a.Tokens, func(t Token) bool { return t.Role == Register })
}

func (a Access) allowsAddr(r *http.Request) bool {
	return len(a.From) == 0 || a.From.Contains(addrOf(r)) || fromThisHost(r)
}

func bearer(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// secretsEqual compares secrets in constant time. An empty secret never matches.
func secretsEqual(given, want string) bool {
	a := sha256.Sum256([]byte(given))
	b := sha256.Sum256([]byte(want))
	return want != "" && subtle.ConstantTimeCompare(a[:], b[:]) == 1
}

func fromThisHost(r *http.Request) bool { return comesFrom(r, netip.Addr.IsLoopback) }

// comesFrom reports whether both the caller and its connection have a matching address. A
// request that a proxy forwards never does, whatever its headers claim.
func comesFrom(r *http.Request, matches func(netip.Addr) bool) bool {
	peer, known := r.Context().Value(peerKey{}).(netip.Addr)
	return !identify.IsForwarded(r) && matches(addrOf(r)) && (!known || matches(peer))
}

// peerKey is where [withPeer] keeps the address that connected.
type peerKey struct{}

// withPeer stores the TCP peer's address. A PROXY header may claim loopback only from loopback.
func withPeer(ctx context.Context, conn net.Conn) context.Context {
	if tcp, ok := listen.TCPConn(conn); ok {
		return context.WithValue(ctx, peerKey{}, identify.AddrPortOf(tcp.RemoteAddr()).Addr())
	}
	return ctx
}

func (a Access) knownHost(host string) bool {
	name := identify.BareHost(host)
	if _, err := netip.ParseAddr(name); err == nil {
		return true
	}
	return strings.EqualFold(name, "localhost") || slices.ContainsFunc(a.Hosts, func(h string) bool { return strings.EqualFold(h, name) })
}

func (a Access) sameOrigin(r *http.Request) bool {
	origin := r.Header.Get("Origin")
	if origin == "" {
		return true // not a browser, or a same-origin GET
	}
	u, err := url.Parse(origin)
	return err == nil && strings.EqualFold(u.Host, r.Host) && a.knownHost(u.Host)
}

func addrOf(r *http.Request) netip.Addr { return identify.PeerOf(r).Addr() }

// callers remembers each origin's source address, which differs from its IP behind NAT.
type callers struct {
	mu      sync.Mutex
	known   map[lb.OriginID]netip.Addr // guarded by mu
	pruneAt int                        // guarded by mu; the size at which removed origins are dropped
}

func (c *callers) of(id lb.OriginID) netip.Addr {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.known[id]
}

func (c *callers) remember(id lb.OriginID, addr netip.Addr, known func(lb.OriginID) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.known == nil {
		c.known = make(map[lb.OriginID]netip.Addr)
		c.pruneAt = 64
	}
	if len(c.known) >= c.pruneAt {
		maps.DeleteFunc(c.known, func(id lb.OriginID, _ netip.Addr) bool { return !known(id) })
		c.pruneAt = max(c.pruneAt, 2*len(c.known))
	}
	c.known[id] = addr
}
