package admin

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"mime"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/inet"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/listen"
)

// Access holds the API's access rules.
type Access struct {
	Token         string        // has the role Write; may be empty
	RegisterToken string        // has the role Register; may be empty
	Tokens        []Token       // further, named tokens
	Hosts         []string      // allowed Host names, besides localhost and IP addresses
	From          inet.Networks // allowed callers, besides this host; empty: all
	Trusted       inet.Networks // proxies that may name a caller
	APITrusted    inet.Networks // the same at SRS's API
	Origins       OriginAuth
	// SRSNeedsLogin gives callers on this host no rights of their own at SRS's API.
	SRSNeedsLogin bool
	// ClosedRegistration refuses every registration without a token.
	ClosedRegistration bool

	isPublic bool // callers on this host have no rights; see atSRSAPI
}

// atSRSAPI returns the rules for SRS's API. Its port is public, so a caller on this host may be a web server that
// passes on the request of a stranger.
func (a Access) atSRSAPI() Access {
	a.Trusted = a.APITrusted
	a.isPublic = a.SRSNeedsLogin

	return a
}

// Token is a secret that grants a role.
type Token struct {
	Name   string // for the log; two tokens share it during rotation
	Role   Role
	Secret string
	From   inet.Networks // allowed callers; empty: all
	Prefix string        // with the role Keys: of the short names of its streams; empty: all
}

// Role is the permission that a token grants.
type Role string

// The roles. Write includes the others, except Edge.
const (
	Read     Role = "read"
	Write    Role = "write"
	Register Role = "register"
	Keys     Role = "keys" // creates, lists and revokes stream keys, and opens their locks
	Edge     Role = "edge" // links an edge at -api, and allows nothing here
)

// thisHost names a local caller without a token in the audit log.
const thisHost = "this host"

// admit authorizes a request and returns the caller's name. It refuses cross-site requests and DNS
// rebinding.
func (a Access) admit(r *http.Request) (by string, err error) {
	by, err = a.authenticate(r)
	if err != nil {
		return by, err
	}
	if !a.sameOrigin(r) {
		return by, jsonapi.Refuse(http.StatusForbidden, "request comes from a page of another site")
	}
	if r.Method == http.MethodPut || r.Method == http.MethodPost {
		media, _, err := mime.ParseMediaType(r.Header.Get("Content-Type"))
		isKnownType := media == "application/json" || media == snapshotType
		if err != nil || !isKnownType {
			return by, jsonapi.Refuse(http.StatusUnsupportedMediaType, "Content-Type must be application/json")
		}
	}
	return by, nil
}

// authenticate accepts a caller on this host, or a token with a sufficient role.
func (a Access) authenticate(r *http.Request) (by string, err error) {
	secret := bearer(r)
	if secret == "" {
		switch {
		case a.isPublic:
			return "", jsonapi.Refuse(http.StatusUnauthorized, "a login or a token is needed: the peer's -origin-api-auth or -token")
		case !fromThisHost(r):
			return "", jsonapi.Refuse(http.StatusUnauthorized, "a token is needed from another host (Authorization: Bearer)")
		case !a.knownHost(r.Host):
			return "", jsonapi.Refuse(http.StatusForbidden, "Host is not a name of this peer")
		default:
			return thisHost, nil
		}
	}
	token, ok := a.find(secret, a.addrOf(r))
	needsWrite := isWrite(r) || r.URL.Path == snapshotPath
	switch {
	case !ok || token.Role == Register:
		return "", jsonapi.Refuse(http.StatusUnauthorized, "wrong token")
	case token.Role == Edge:
		return token.Name, jsonapi.Refuse(http.StatusForbidden, "token "+token.Name+" is for an edge")
	case token.Role == Keys && !isKeyRoute(r):
		return token.Name, jsonapi.Refuse(http.StatusForbidden, "token "+token.Name+" is for stream keys")
	case token.Role == Read && needsWrite:
		return token.Name, jsonapi.Refuse(http.StatusForbidden, "token "+token.Name+" is for reading")
	default:
		return token.Name, nil
	}
}

// isWrite reports whether a request may change something.
func isWrite(r *http.Request) bool {
	return r.Method != http.MethodGet && r.Method != http.MethodHead && r.URL.Path != explainPath
}

func (a Access) find(secret string, caller netip.Addr) (found Token, ok bool) {
	all := append([]Token{{Name: "token", Role: Write, Secret: a.Token}, {Name: "register-token", Role: Register, Secret: a.RegisterToken}}, a.Tokens...)
	for _, token := range all { // no early exit, so that the time is constant
		allowsCaller := len(token.From) == 0 || token.From.Contains(caller)
		if secretsEqual(secret, token.Secret) && allowsCaller && !ok {
			found = token
			ok = true
		}
	}
	return found, ok
}

// registration authenticates a registration and returns the caller's name.
func (a Access) registration(r *http.Request) (by string, hasToken bool, err error) {
	for _, secret := range []string{r.PathValue("token"), bearer(r)} {
		if token, ok := a.find(secret, a.addrOf(r)); ok && (token.Role == Register || token.Role == Write) {
			return token.Name, true, nil
		}
	}
	if !a.RegistrationIsOpen() {
		if r.PathValue("token") != "" || bearer(r) != "" {
			return "", false, jsonapi.Refuse(http.StatusUnauthorized, "its token is not the peer's register token, or is not allowed from this address")
		}
		if strings.HasPrefix(r.URL.Path, hooksPath) {
			return "", false, jsonapi.Refuse(http.StatusUnauthorized, "a hook needs the register token in its path: "+hooksPath+"/TOKEN")
		}
		return "", false, jsonapi.Refuse(http.StatusUnauthorized, "registration needs the token in its path: /api/v1/srs/register/TOKEN, or in Authorization: Bearer")
	}
	return "its address", false, nil
}

// RegistrationIsOpen reports whether an address can be enough to register; package registration says which.
func (a Access) RegistrationIsOpen() bool {
	return !a.ClosedRegistration && a.RegisterToken == "" && !slices.ContainsFunc(a.Tokens, func(t Token) bool { return t.Role == Register })
}

func (a Access) allowsAddr(r *http.Request) bool {
	if len(a.From) == 0 || a.From.Contains(a.addrOf(r)) {
		return true
	}

	return !a.isPublic && fromThisHost(r)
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
	connectionMatches := !known || matches(peer)
	return !inet.IsForwarded(r) && matches(inet.PeerOf(r).Addr()) && connectionMatches
}

// peerKey is where [withPeer] keeps the address that connected.
type peerKey struct{}

// withPeer stores the TCP peer's address. A PROXY header may claim loopback only from loopback.
func withPeer(ctx context.Context, conn net.Conn) context.Context {
	if tcp, ok := listen.TCPConn(conn); ok {
		return context.WithValue(ctx, peerKey{}, inet.AddrPortOf(tcp.RemoteAddr()).Addr())
	}
	return ctx
}

func (a Access) knownHost(host string) bool {
	name := urltext.BareHost(host)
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

func (a Access) addrOf(r *http.Request) netip.Addr { return a.Trusted.ClientOf(r).Addr() }

// OriginAuth holds the [kind.Credentials] for origins whose API wants any.
type OriginAuth struct {
	Default string            // callers of SRS's API may use it too, as they do at SRS
	ByID    map[string]string // by server id or device id
}

// Of returns the credentials for an origin's API.
func (a OriginAuth) Of(o lb.Origin) kind.Credentials { return kind.Credentials(a.of(o)) }

func (a OriginAuth) of(o lb.Origin) string {
	return cmp.Or(a.ByID[string(o.ID)], a.ByID[o.DeviceID], a.Default)
}

// credentialsFor returns the credentials for an origin: the configured ones, or else the caller's.
// A token of this peer never goes to an origin.
func (a Access) credentialsFor(o lb.Origin, r *http.Request) string {
	auth := a.Origins.of(o)
	user, password, given := r.BasicAuth()
	_, isToken := a.find(password, a.addrOf(r))
	if auth == "" && given && !isToken && fromThisHost(r) {
		return user + ":" + password
	}
	return auth
}

// authenticateBasic also accepts the origins' own credentials, and a token as any user's password.
func (a Access) authenticateBasic(r *http.Request) (by string, err error) {
	user, password, _ := r.BasicAuth()
	hasPassword := password != "" && secretsEqual(user+":"+password, a.Origins.Default)
	hasToken := secretsEqual(bearer(r), kind.Credentials(a.Origins.Default).Token())
	if hasPassword || hasToken {
		return "origin-api-auth", nil
	}
	if _, isToken := a.find(password, a.addrOf(r)); isToken {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+password)
	}
	return a.authenticate(r)
}
