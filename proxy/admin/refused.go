package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"slices"
	"time"

	"srsx/proxy"

	"srsx/lb"
	"srsx/proxy/doctor"
)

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
	answer, _ := json.Marshal(peerAnswer{Refused: s.recentlyRefused()}) // cannot fail
	return answer
}

// allRefused returns the refusals of all peers that answer: a heartbeat goes to one of them.
func (s *Server) allRefused(ctx context.Context) []RefusedRegistration {
	all := append([]RefusedRegistration{}, s.recentlyRefused()...)
	answers, _ := s.askPeers(ctx, peerQuery{Ask: askRefused})
	for _, a := range answers {
		all = append(all, a.Refused...)
	}
	slices.SortFunc(all, func(a, b RefusedRegistration) int { return cmp.Compare(a.String(), b.String()) })
	return all
}

func (s *Server) listRefused(r *http.Request) (object, error) {
	return data(object{"refused": s.allRefused(r.Context())}), nil
}

// refusalFindings are only warnings: an unauthenticated caller must not make doctor fail.
func (s *Server) refusalFindings(ctx context.Context) (findings []doctor.Finding) {
	for _, r := range s.allRefused(ctx) {
		findings = append(findings, doctor.Finding{Check: "registration", Level: doctor.Warn, What: r.String(), Do: r.Remedy})
	}
	return findings
}
