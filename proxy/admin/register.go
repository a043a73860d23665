package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"os"
	"reflect"
	"strconv"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy/hostnet"
)

// Heartbeat is the body of a registration as SRS sends it.
type Heartbeat struct {
	IP        string    `json:"ip"`
	Server    string    `json:"server"`
	Service   string    `json:"service"`
	PID       text      `json:"pid"`
	DeviceID  string    `json:"device_id"`
	RTMP      []string  `json:"rtmp"`
	HTTP      []string  `json:"http"`
	API       []string  `json:"api"`
	SRT       []string  `json:"srt"`
	RTC       []string  `json:"rtc"`
	Summaries summaries `json:"summaries"`
}

// text is a string that some scripts send as a number.
type text string

// UnmarshalJSON takes a string or a number.
func (t *text) UnmarshalJSON(b []byte) error {
	var n json.Number
	if err := json.Unmarshal(b, &n); err == nil && len(b) > 0 && b[0] != '"' {
		*t = text(n.String())
		return nil
	}
	return json.Unmarshal(b, (*string)(t))
}

// summaries is SRS's optional load report. Its format varies by version.
type summaries struct {
	CPUPercent  float64
	Connections int64
	SendBytes   int64
	ok          bool
}

// UnmarshalJSON takes the fields directly, or below data.self and data.system.
func (s *summaries) UnmarshalJSON(b []byte) error {
	type fields struct {
		CPUPercent  *float64 `json:"cpu_percent"`
		Connections int64    `json:"conn_srs"`
		SendBytes   int64    `json:"srs_send_bytes"`
	}
	var flat fields
	var deep struct {
		Data struct {
			System fields `json:"system"`
		} `json:"data"`
	}
	if errors.Join(json.Unmarshal(b, &flat), json.Unmarshal(b, &deep)) != nil {
		return nil //nolint:nilerr // an unreadable report must not refuse the origin
	}
	if flat.CPUPercent == nil {
		flat = deep.Data.System
	}
	if flat.CPUPercent != nil {
		// SRS reports a fraction, despite the name.
		*s = summaries{CPUPercent: *flat.CPUPercent * 100, Connections: flat.Connections, SendBytes: flat.SendBytes, ok: true}
	}
	return nil
}

// registerTimeout is short, because SRS's timer loop blocks until the response arrives.
const registerTimeout = time.Second

// refusalBurst is how many refusals are logged at once, and then one a second.
const refusalBurst = 20

// registerPath may be followed by a token.
const registerPath = "/api/v1/srs/register"

// serveRegistration registers an origin, or reports why not: SRS ignores the answer.
func (s *Server) serveRegistration(r *http.Request) (map[string]any, error) {
	var beat Heartbeat
	answer, err := s.register(r, &beat)
	if err != nil {
		s.reportRefusal(r, beat, err)
		return nil, err
	}
	s.refused.forget(refusalKeyOf(r, beat))
	return answer, nil
}

// register reads the heartbeat into beat first, so that each refusal can name the origin.
func (s *Server) register(r *http.Request, beat *Heartbeat) (map[string]any, error) {
	caller := addrOf(r)
	if !s.rates.allow(caller) {
		return nil, withRemedy(&apiError{http.StatusTooManyRequests, "too many registrations from this address"},
			"raise heartbeat.interval in srs.conf")
	}
	malformed := decode(r, beat)
	by, hasToken, err := s.mayRegister(r)
	if err = cmp.Or(err, malformed); err != nil {
		return nil, err
	}
	registration, err := s.config.Origins.Registration(*beat)
	if err != nil {
		return nil, err
	}
	from := registrant{addr: caller, local: comesFrom(r, hostnet.Has)}
	if err = s.config.Origins.admit(registration.Origin, from, s.config.Origins.overrideOf(*beat).Address); err != nil {
		return nil, err
	}
	unchanged, err := s.mayChange(registration.Origin, caller)
	isOwner := err == nil || hasToken
	if !isOwner && !s.isBack(registration.Origin) {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), registerTimeout)
	defer cancel()
	if err = s.config.Balancer.Register(ctx, registration); err != nil {
		return nil, fmt.Errorf("register %s: %w", beat.Server, err)
	}
	if !unchanged {
		s.auditLog.InfoContext(ctx, "origin registered", "origin", registration.Origin.ID, "ip", registration.Origin.IP, "client", r.RemoteAddr, "by", by)
	}
	if !unchanged && isOwner {
		s.callers.remember(registration.Origin.ID, caller, s.knows)
	}
	return map[string]any{"pid": strconv.Itoa(os.Getpid())}, nil
}

// mayRegister checks the token and refuses cross-site requests.
func (s *Server) mayRegister(r *http.Request) (by string, hasToken bool, err error) {
	access := s.rules.Load()
	if by, hasToken, err = access.registration(r); err != nil {
		return by, false, withRemedy(err, "end heartbeat.url in srs.conf with a slash and the value of -register-token")
	}
	if !access.sameOrigin(r) {
		return by, false, &apiError{http.StatusForbidden, "request comes from a page of another site"}
	}
	return by, hasToken, nil
}

// mayChange stops a caller from changing the incarnation or endpoints of a live origin, unless it
// calls from the origin's IP or from the address that registered the origin.
func (s *Server) mayChange(claimed lb.Origin, caller netip.Addr) (unchanged bool, err error) {
	known, ok := s.config.Balancer.Origin(claimed.ID)
	switch {
	case !ok:
		return false, nil
	case known.Static:
		return false, fmt.Errorf("%w: %s is a static origin of the configuration", lb.ErrDuplicateOrigin, claimed.ID)
	case known.Incarnation == claimed.Incarnation && known.IP == claimed.IP && reflect.DeepEqual(known.Endpoints, claimed.Endpoints):
		return true, nil
	case known.State == lb.Down, known.IP == caller.String(), s.callers.of(claimed.ID) == caller:
		return false, nil
	default:
		return false, fmt.Errorf("%w: %s is registered from another address", lb.ErrDuplicateOrigin, claimed.ID)
	}
}

// isBack reports whether an origin that was silent for its TTL has returned at the same endpoints.
// Behind NAT it could not register otherwise: only one process knew its source address, and its new
// incarnation answers the probes for the old one. An impostor gains no stream by this.
func (s *Server) isBack(claimed lb.Origin) bool {
	known, ok := s.config.Balancer.Origin(claimed.ID)
	lastSeen := known.LastSeen
	if lastSeen.Before(s.started) { // the previous process may have had later heartbeats
		lastSeen = s.started
	}
	return ok && !known.Static && known.IP == claimed.IP && reflect.DeepEqual(known.Endpoints, claimed.Endpoints) &&
		time.Since(lastSeen) > s.config.OriginTTL
}

func (s *Server) knows(id lb.OriginID) bool {
	_, ok := s.config.Balancer.Origin(id)
	return ok
}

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
		c.known, c.pruneAt = make(map[lb.OriginID]netip.Addr), 64
	}
	if len(c.known) >= c.pruneAt {
		maps.DeleteFunc(c.known, func(id lb.OriginID, _ netip.Addr) bool { return !known(id) })
		c.pruneAt = max(c.pruneAt, 2*len(c.known))
	}
	c.known[id] = addr
}
