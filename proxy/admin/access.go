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

	"golang.org/x/time/rate"

	"srsx/proxy/identify"
	"srsx/proxy/listen"
)

// Access holds the API's access rules.
type Access struct {
	Token         string            // has the role Write; may be empty
	RegisterToken string            // has the role Register; may be empty
	Tokens        []Token           // further, named tokens
	Hosts         []string          // allowed Host names, besides localhost and IP addresses
	From          identify.Networks // allowed callers, besides this host; empty: all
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
	if by, err = a.authenticate(r); err != nil {
		return by, err
	}
	if !a.sameOrigin(r) {
		return by, &apiError{http.StatusForbidden, "request comes from a page of another site"}
	}
	if r.Method == http.MethodPut || r.Method == http.MethodPost {
		if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" && kind != snapshotType {
			return by, &apiError{http.StatusUnsupportedMediaType, "Content-Type must be application/json"}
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
			return "", &apiError{http.StatusUnauthorized, "a token is needed from another host (Authorization: Bearer)"}
		case !a.knownHost(r.Host):
			return "", &apiError{http.StatusForbidden, "Host is not a name of this peer"}
		default:
			return thisHost, nil
		}
	}
	token, ok := a.find(secret, addrOf(r))
	switch {
	case !ok || token.Role == Register:
		return "", &apiError{http.StatusUnauthorized, "wrong token"}
	case token.Role == Read && (writes(r) || r.URL.Path == snapshotPath):
		return token.Name, &apiError{http.StatusForbidden, "token " + token.Name + " is for reading"}
	default:
		return token.Name, nil
	}
}

// writes reports whether a request may change something.
func writes(r *http.Request) bool { return r.Method != http.MethodGet && r.Method != http.MethodHead }

func (a Access) find(secret string, caller netip.Addr) (found Token, ok bool) {
	all := append([]Token{{Name: "token", Role: Write, Secret: a.Token}, {Name: "register-token", Role: Register, Secret: a.RegisterToken}}, a.Tokens...)
	for _, token := range all { // no early exit, so that the time is constant
		if equal(secret, token.Secret) && (len(token.From) == 0 || token.From.Contains(caller)) && !ok {
			found, ok = token, true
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
	if !a.AnybodyRegisters() {
		return "", false, &apiError{http.StatusUnauthorized, "registration needs the token in its path: /api/v1/srs/register/TOKEN"}
	}
	return "anybody", false, nil
}

// AnybodyRegisters reports whether registration needs no token.
func (a Access) AnybodyRegisters() bool {
	return a.RegisterToken == "" && !slices.ContainsFunc(a.Tokens, func(t Token) bool { return t.Role == Register })
}

func (a Access) allowsAddr(r *http.Request) bool {
	return len(a.From) == 0 || a.From.Contains(addrOf(r)) || fromThisHost(r)
}

// access reports whether the caller may write.
func (s *Server) access(r *http.Request) (map[string]any, error) {
	write := r.Clone(r.Context())
	write.Method = http.MethodPut
	write.Header.Set("Content-Type", "application/json")
	_, err := s.rules.Load().admit(write)
	return data(map[string]any{"write": err == nil}), nil
}

func bearer(r *http.Request) string {
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	if !strings.EqualFold(scheme, "Bearer") {
		return ""
	}
	return strings.TrimSpace(token)
}

// equal compares secrets in constant time. An empty secret never matches.
func equal(given, want string) bool {
	a, b := sha256.Sum256([]byte(given)), sha256.Sum256([]byte(want))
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
	name := host
	if h, _, err := net.SplitHostPort(host); err == nil {
		name = h
	}
	name = strings.Trim(name, "[]")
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

// rates limits registrations by address: each one may cost a probe.
type rates struct {
	mu    sync.Mutex
	known map[netip.Addr]*rate.Limiter // guarded by mu
}

const (
	registerRate  = 100  // a second from one address
	registerBurst = 1000 // a host may run many origins
	ratesKept     = 4096 // addresses
)

func newRates() *rates { return &rates{known: make(map[netip.Addr]*rate.Limiter)} }

func (l *rates) allow(addr netip.Addr) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	limiter, ok := l.known[addr]
	if !ok {
		if len(l.known) >= ratesKept {
			l.forgetQuiet()
		}
		limiter = rate.NewLimiter(registerRate, registerBurst)
		l.known[addr] = limiter
	}
	return limiter.Allow()
}

// forgetQuiet drops the addresses whose bucket is full again: they lose
// nothing by it. When all are busy, all are dropped, so that the table is
// bounded whoever calls.
func (l *rates) forgetQuiet() {
	maps.DeleteFunc(l.known, func(_ netip.Addr, limiter *rate.Limiter) bool { return limiter.Tokens() >= registerBurst })
	if len(l.known) >= ratesKept {
		clear(l.known)
	}
}
