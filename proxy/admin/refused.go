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
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"srsx/lb"
	"srsx/proxy/doctor"
)

// RefusedRegistration is the last refusal of an origin that has not registered since.
type RefusedRegistration struct {
	Peer     string     `json:"peer"` // the peer that refused
	DeviceID string     `json:"device_id"`
	Server   string     `json:"server"`
	IP       string     `json:"ip"`     // as given in the heartbeat
	Client   netip.Addr `json:"client"` // the heartbeat's source address
	Reason   string     `json:"reason"`
	Remedy   string     `json:"remedy"` // names the setting that would allow it
	At       time.Time  `json:"at"`
}

// String says what was refused and why.
func (r RefusedRegistration) String() string {
	return fmt.Sprintf("%s refused the registration of %s at %s: %s",
		r.Peer, cmp.Or(r.DeviceID, r.Server, "an origin"), cmp.Or(r.IP, r.Client.String()), r.Reason)
}

// remedyError adds advice for the operator to an error.
type remedyError struct {
	error

	remedy string
}

func (e remedyError) Unwrap() error { return e.error }

// withRemedy returns nil for nil.
func withRemedy(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return remedyError{err, remedy}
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
	case statusOf(err) == http.StatusServiceUnavailable, errors.Is(err, context.DeadlineExceeded):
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
	s.refused.keep(refusalKeyOf(r, beat), refusal)
	if s.logLimit.Allow() {
		s.config.Log.WarnContext(r.Context(), "registration refused", "client", r.RemoteAddr, "err", refusal.Reason,
			"device_id", refusal.DeviceID, "server", refusal.Server, "ip", refusal.IP, "remedy", refusal.Remedy)
	}
}

// printable makes text from an unknown caller short, and safe for a terminal.
func printable(text string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return unicode.ReplacementChar
	}, strings.Clone(text[:min(len(text), maxField)]))
}

// refusalKey identifies an origin, also across a restart that changes its server id.
type refusalKey struct {
	client netip.Addr
	name   string
}

func refusalKeyOf(r *http.Request, beat Heartbeat) refusalKey {
	return refusalKey{addrOf(r), printable(cmp.Or(beat.DeviceID, beat.Server))}
}

const (
	maxRefused = 100
	refusedTTL = 2 * time.Minute // SRS repeats its heartbeat every 10 s
)

// refusedRegistrations keeps the newest refusals. It is safe for concurrent use.
type refusedRegistrations struct {
	mu   sync.Mutex
	last map[refusalKey]RefusedRegistration // guarded by mu
}

func (t *refusedRegistrations) keep(key refusalKey, r RefusedRegistration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.last == nil {
		t.last = make(map[refusalKey]RefusedRegistration)
	}
	t.last[key] = r
	if len(t.last) > maxRefused {
		oldest := slices.MinFunc(slices.Collect(maps.Keys(t.last)), func(a, b refusalKey) int { return t.last[a].At.Compare(t.last[b].At) })
		delete(t.last, oldest)
	}
}

func (t *refusedRegistrations) forget(key refusalKey) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.last, key)
}

func (t *refusedRegistrations) list() []RefusedRegistration {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.last, func(_ refusalKey, r RefusedRegistration) bool { return time.Since(r.At) > refusedTTL })
	return slices.Collect(maps.Values(t.last))
}

// askRefused is the [peerQuery] that [Server.AnswerRefused] answers.
const askRefused = "refused"

// AnswerRefused tells another peer which registrations this one has refused. It returns nil
// for any other question.
func (s *Server) AnswerRefused(question []byte) []byte {
	var q peerQuery
	if json.Unmarshal(question, &q) != nil || q.Ask != askRefused {
		return nil
	}
	answer, err := json.Marshal(peerAnswer{Refused: s.refused.list()})
	if err != nil {
		return nil // it has nothing that cannot be encoded
	}
	return answer
}

// allRefused returns the refusals of all peers that answer: a heartbeat goes to one of them.
func (s *Server) allRefused(ctx context.Context) []RefusedRegistration {
	all := append([]RefusedRegistration{}, s.refused.list()...)
	answers, _ := s.askPeers(ctx, peerQuery{Ask: askRefused})
	for _, a := range answers {
		all = append(all, a.Refused...)
	}
	slices.SortFunc(all, func(a, b RefusedRegistration) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

func (s *Server) listRefused(r *http.Request) (map[string]any, error) {
	return data(map[string]any{"refused": s.allRefused(r.Context())}), nil
}

// refusalFindings are only warnings: an unauthenticated caller must not make doctor fail.
func (s *Server) refusalFindings(ctx context.Context) (findings []doctor.Finding) {
	for _, r := range s.allRefused(ctx) {
		findings = append(findings, doctor.Finding{Check: "registration", Level: doctor.Warn, What: r.String(), Do: r.Remedy})
	}
	return findings
}
