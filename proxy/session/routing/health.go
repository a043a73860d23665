package routing

import (
	"errors"
	"net"
	"net/http"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sync/singleflight"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/origin/health"
)

// An origin may accept connections and send heartbeats, and still serve no client. Only real sessions show that, so
// they feed the records of package health. See ADR 0005.

// Health returns this peer's own view of the origins.
func (c *connector) Health() *health.Monitor { return &c.health }

// Ejected lists the origins that this peer avoids for at least one protocol.
func (c *connector) Ejected() []lb.OriginID { return c.health.Ejected() }

func (s *session) note(origin lb.Origin, e health.Event) {
	s.connector.health.Note(s.ctx, &origin, s.Request.Protocol, e)
}

// DoubtOrigin carries out follow.DoubtOrigin.
func (s *session) DoubtOrigin() {
	s.note(s.Origin(), health.Event{Kind: health.Review, Traffic: health.Traffic{Waits: true}})
}

// noteUnreached ejects and reports an origin. If its host may have vanished, it returns the channel of a sweep.
func (s *session) noteUnreached(origin lb.Origin, cause error) (swept <-chan singleflight.Result) {
	s.note(origin, health.Event{Kind: health.Unreached, Err: cause})

	netErr, isNetErr := errors.AsType[net.Error](cause)
	timedOut := isNetErr && netErr.Timeout()
	if timedOut || s.Request.Protocol == lb.SRT || errors.Is(cause, syscall.EHOSTUNREACH) {
		return s.connector.health.Sweep(s.ctx, min(maxSweepTime, s.connector.config.PlaceTimeout/5))
	}

	return nil
}

// noteFailure counts a session that reached its origin and got no usable answer. A player's wait for a stream that
// is not published does not count, and the handshake of SRT is a dial.
func (s *session) noteFailure(origin lb.Origin, cause error) {
	isOwedAnswer := s.Request.Publish || s.router.isPublished(s.Request.Stream)
	if isOwedAnswer && s.Request.Protocol != lb.SRT {
		s.note(origin, health.Event{Kind: health.Failed, Err: cause})
	}
}

// noteEncoder notes [health.Refused] or [health.Accepted]. An origin rightly refuses a second publisher.
func (s *session) noteEncoder(origin lb.Origin, kind health.Kind) {
	if s.Request.Publish && (kind == health.Accepted || !s.contested) {
		encoder := health.Encoder{Stream: s.Request.Stream, Credentials: string(s.Credentials)}
		s.connector.health.NoteEncoder(s.ctx, &origin, s.Request.Protocol, health.Event{Kind: kind, Encoder: encoder})
	}
}

// noteEnd judges the origin by the end of a session.
func (s *session) noteEnd(origin lb.Origin, err error) {
	isUnanswered := s.Bytes() == 0 && isNoAnswer(err)
	if isUnanswered {
		s.noteFailure(origin, err)
	}

	if isUnanswered || errors.Is(err, proxy.ErrRefused) || errors.Is(err, proxy.ErrOriginClosed) {
		s.noteEncoder(origin, health.Refused)
	} else if s.Request.Publish && s.Bytes() > 0 && proxy.IsNormalEnd(err) {
		s.note(origin, health.Event{Kind: health.Accepted}) // it may have left before a late refusal, so it proves nothing elsewhere
	}
}

// isNoAnswer reports whether a session that has had no media ends because its origin kept silent. The
// silence of a client has errors of its own.
func isNoAnswer(err error) bool {
	if refusal, ok := errors.AsType[proxy.Refusal](err); ok {
		return errors.Is(refusal, proxy.ErrOriginSilent) || refusal.Status == http.StatusGatewayTimeout
	}

	return proxy.ReasonClass(err) == "timeout" && !errors.Is(err, proxy.ErrClientSilent)
}

// shouldLeave reports whether a new publisher is spared the origin that has its placement. One that this peer only
// fails to dial may be restarting, so the publisher tries it.
func (s *session) shouldLeave(origin lb.Origin) bool {
	trouble := s.troubleAt(origin)
	if s.contested || trouble == health.None || trouble == health.Unreachable {
		return false
	}

	_, avoided := s.connector.health.Avoid(s.Request.Stream, s.Request.Protocol)

	return slices.Contains(avoided, origin.ID)
}

func (s *session) troubleAt(origin lb.Origin) health.Trouble {
	return s.connector.health.Trouble(health.KeyOf(&origin, s.Request.Protocol), s.Request.Stream)
}

// sample adds a running session to the traffic of its port. Only the monitor calls it.
func (s *session) sample(now time.Time, traffic map[health.Key]health.Traffic) {
	s.mu.Lock()
	bytes := s.Bytes()
	idle := s.memory.SampleMedia(now, bytes)
	s.mu.Unlock()

	origin := s.Origin()
	age := now.Sub(s.Started)
	if s.sampledAt != origin.ID {
		s.sampledAt = origin.ID
		s.acceptAge = age + acceptTime
	}
	if s.Request.Publish && bytes > 0 && idle == 0 && age >= s.acceptAge {
		s.acceptAge = jobs.Never
		s.noteEncoder(origin, health.Accepted)
	}
	if s.Request.Publish && bytes > 0 && idle == 0 {
		s.noteSending()
	}

	if s.reachesOrigins() && (bytes == 0 || !s.Request.Publish) && (idle == 0 || s.router.isPublished(s.Request.Stream)) {
		key := health.KeyOf(&origin, s.Request.Protocol)
		t := traffic[key]
		t.Flows = t.Flows || idle == 0
		t.Stalls = t.Stalls || (bytes > 0 && s.stalls(idle))
		t.Waits = t.Waits || (bytes == 0 && age > startAllowance)
		traffic[key] = t
	}
}

// stalls allows a viewer of HLS the longest pause that it has made between two requests.
func (s *session) stalls(idle time.Duration) bool {
	isUnusual := idle > s.longestPause && idle >= startAllowance
	if idle == 0 {
		s.longestPause = max(s.longestPause, s.pause)
	}
	s.pause = idle

	return isUnusual || (idle > 0 && !s.Request.Kind.IsPolled())
}

// reachesOrigins is false for a player at an edge that may have no route to them.
func (s *session) reachesOrigins() bool {
	return s.Request.Publish || !s.connector.config.PullsViaPeers || s.dialled.Load()
}
