package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"os"
	"reflect"
	"slices"
	"strconv"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/transport/hostnet"
)

// registerTimeout is short, because SRS's timer loop blocks until the response arrives.
const registerTimeout = time.Second

// registerPath may be followed by a token.
const registerPath = "/api/v1/srs/register"

// serveRegistration registers an origin, or reports why not: SRS ignores the answer.
func (s *Server) serveRegistration(r *http.Request) (object, error) {
	var beat Heartbeat
	answer, err := s.register(r, &beat)
	s.logHeartbeatWarnings(r, beat)
	if err != nil {
		s.reportRefusal(r, beat, err)
		return nil, err
	}
	s.refused.Remove(refusalKeyOf(r, beat))
	return answer, nil
}

// register reads the heartbeat into beat first, so that each refusal can name the origin.
func (s *Server) register(r *http.Request, beat *Heartbeat) (object, error) {
	caller := addrOf(r)
	if !s.rates.Of(caller).Allow() {
		return nil, withRemedy(refuse(http.StatusTooManyRequests, "too many registrations from this address"),
			"raise heartbeat.interval in srs.conf")
	}
	malformed := decode(r, beat)
	by, hasToken, err := s.mayRegister(r)
	err = cmp.Or(err, malformed)
	if err != nil {
		return nil, err
	}
	registration, err := s.config.Origins.Registration(*beat)
	if err != nil {
		return nil, err
	}
	from := registrant{addr: caller, local: comesFrom(r, hostnet.Has)}
	err = s.config.Origins.admit(registration.Origin, from, s.config.Origins.overrideOf(*beat).Address)
	if err != nil {
		return nil, err
	}
	unchanged, err := s.mayChange(registration.Origin, caller)
	isOwner := err == nil || hasToken
	ctx, cancel := context.WithTimeout(r.Context(), registerTimeout)
	defer cancel()
	if !isOwner && !s.isBack(ctx, registration.Origin) {
		return nil, err
	}
	err = s.config.Balancer.Register(ctx, registration)
	if err != nil {
		return nil, fmt.Errorf("register %s: %w", beat.Server, err)
	}
	if !unchanged {
		s.auditLog.InfoContext(ctx, "origin registered", "origin", registration.Origin.ID, "ip", registration.Origin.IP, "client", r.RemoteAddr, "by", by)
	}
	if !unchanged && isOwner {
		s.callers.remember(registration.Origin.ID, caller, s.knows)
	}
	return object{"pid": strconv.Itoa(os.Getpid())}, nil
}

// mayRegister checks the token and refuses cross-site requests.
func (s *Server) mayRegister(r *http.Request) (by string, hasToken bool, err error) {
	access := s.rules.Load()
	by, hasToken, err = access.registration(r)
	if err != nil {
		return by, false, withRemedy(err, "end heartbeat.url in srs.conf with a slash and the value of -register-token or PROXY_HTTP_API_AUTH_TOKEN")
	}
	if !access.sameOrigin(r) {
		return by, false, refuse(http.StatusForbidden, "request comes from a page of another site")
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
func (s *Server) isBack(ctx context.Context, claimed lb.Origin) bool {
	if s.config.Balancer.SyncHeartbeats(ctx) != nil { // other peers may have had later heartbeats
		return false
	}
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

func remedyOf(err error) string {
	if known, ok := errors.AsType[remedyError](err); ok {
		return known.remedy
	}
	switch {
	case errors.Is(err, lb.ErrLimit):
		return "raise limits.origins in the configuration file"
	case errors.Is(err, lb.ErrDuplicateOrigin):
		return "give each origin its own server_id in srs.conf, or remove the old one with srsx origin remove"
	case proxy.APIStatus(err) == http.StatusServiceUnavailable, errors.Is(err, context.DeadlineExceeded):
		return "the next heartbeat retries; if that fails too, run srsx doctor"
	default:
		return "check the heartbeat section of srs.conf"
	}
}

// reportRefusal logs a refused registration and keeps it for the API.
func (s *Server) reportRefusal(r *http.Request, beat Heartbeat, err error) {
	refusal := RefusedRegistration{
		Peer: s.config.Node, DeviceID: printable(beat.DeviceID), Server: printable(beat.Server), IP: printable(beat.IP),
		Client: addrOf(r), Reason: printable(err.Error()), Remedy: remedyOf(err), At: time.Now(),
	}
	s.refused.Add(refusalKeyOf(r, beat), refusal)
	if s.logLimit.Allow() {
		s.config.Log.WarnContext(r.Context(), "registration refused", "client", r.RemoteAddr, "err", refusal.Reason,
			"device_id", refusal.DeviceID, "server", refusal.Server, "ip", refusal.IP, "remedy", refusal.Remedy)
	}
}

const refusedTTL = 2 * time.Minute // SRS repeats its heartbeat every 10 s

func (s *Server) recentlyRefused() []RefusedRegistration {
	return slices.DeleteFunc(s.refused.Values(), func(r RefusedRegistration) bool { return time.Since(r.At) > refusedTTL })
}

// askRefused is the [peerQuery] that [Server.AnswerRefused] answers.
const askRefused = "refused"

// AnswerRefused answers a peer's query for refused registrations. It returns nil for other queries.
func (s *Server) AnswerRefused(query []byte) []byte {
	var q peerQuery
	if json.Unmarshal(query, &q) != nil || q.Ask != askRefused {
		return nil
	}
	answer, _ := json.Marshal(peerAnswer{Refused: s.recentlyRefused(), Findings: s.discoveryFindings()}) // cannot fail
	return answer
}

// Refused returns the refusals of all peers that answer: a heartbeat goes to one of them.
func (s *Server) Refused(ctx context.Context) []RefusedRegistration {
	all, _ := s.originProblems(ctx)
	return all
}

// originProblems collects what only single peers know about origins.
func (s *Server) originProblems(ctx context.Context) ([]RefusedRegistration, []doctor.Finding) {
	all := append([]RefusedRegistration{}, s.recentlyRefused()...)
	findings := s.discoveryFindings()
	answers, _ := s.askPeers(ctx, peerQuery{Ask: askRefused})
	for _, a := range answers {
		all = append(all, a.Refused...)
		findings = append(findings, a.Findings...)
	}
	slices.SortFunc(all, func(a, b RefusedRegistration) int { return cmp.Compare(a.String(), b.String()) })
	return all, findings
}

func (s *Server) listRefused(r *http.Request) (object, error) {
	return withData(object{"refused": s.Refused(r.Context()), "heartbeat": s.HeartbeatBlock()}), nil
}

// peerFindings are only warnings: an unauthenticated caller must not make doctor fail.
func (s *Server) peerFindings(ctx context.Context) []doctor.Finding {
	refused, findings := s.originProblems(ctx)
	for _, r := range refused {
		findings = append(findings, doctor.Finding{Check: "registration", Level: doctor.Warn, What: r.String(), Do: r.Remedy})
	}
	return findings
}
