package proxy

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"

	"srsx/lb"
)

// Reasons to refuse a client.
var (
	ErrStreamName  = errors.New("not a stream name")
	ErrAmbiguous   = errors.New("ambiguous request: name the stream and the direction once")
	ErrLoop        = errors.New("relay loop") // the request has been here already, or at too many peers
	ErrForbidden   = errors.New("not allowed")
	ErrNoDecision  = errors.New("nobody can say whether this is allowed") // a hook failed
	ErrUnreachable = errors.New("origin unreachable")
	ErrNotServed   = errors.New("origin does not serve the protocol")
	ErrRefused     = errors.New("refused by the origin")
)

// ErrUnknownShow is an [lb.ErrUndecided], with the same text, from a peer that cannot reach a show or its keys.
var ErrUnknownShow = fmt.Errorf("%w", lb.ErrUndecided)

// ErrChallenge asks a client for its password. Players by HTTP send the one in their address only after that.
var ErrChallenge = Refusal{Status: http.StatusUnauthorized, Reason: "a password is needed"}

// ErrLoginNeeded is an origin's challenge to a client that has shown no password. Clients of RTSP always start that way,
// so it says nothing about the origin's health.
var ErrLoginNeeded = fmt.Errorf("%w: %w", ErrRefused, ErrChallenge)

// ErrUpstreamStops replaces the [ErrShutdown] of a peer that is this one's origin. That peer has said nothing about
// the client, so the session fails over as after a crash.
var ErrUpstreamStops = fmt.Errorf("%w: it is shutting down", ErrUnreachable)

// ErrClosedUpstream is an [ErrUnreachable], with the same text, for a pull that the origin behind a proxy has closed.
// That may be a crash, a refusal or a missing stream. Only the proxy can tell, so the edge reports no failure.
var ErrClosedUpstream = fmt.Errorf("%w", ErrUnreachable)

// IsShutdownPage reports whether an HTTP response is a peer's refusal with [ErrShutdown].
func IsShutdownPage(status int, body []byte) bool {
	return status == http.StatusServiceUnavailable && bytes.Contains(body, []byte(ErrShutdown.Error()))
}

// ErrEdgeTooOld refuses a guarded stream to an edge that cannot keep the next show from the viewers of the last.
var ErrEdgeTooOld = Refusal{Status: http.StatusForbidden, Reason: "an edge before 0.7.0 cannot guard this stream: upgrade the edge"}

// ErrOriginSilent is for an origin that has taken a connection and ignores the request.
var ErrOriginSilent = Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: "origin does not answer"}

// ErrClientSilent is wrapped by a timeout for which no origin is to blame.
var ErrClientSilent = errors.New("client is silent")

// ErrOriginClosed is how SRS refuses a client of RTMP.
var ErrOriginClosed = Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: "origin closed the connection without a word"}

// ErrOriginEnded means that a healthy origin has closed an RTMP connection after its start.
var ErrOriginEnded = errors.New("origin ended the stream")

// StatusError is an origin's HTTP status of 400 or more.
type StatusError int

// Error names the status.
func (e StatusError) Error() string { return fmt.Sprintf("origin answers %d", int(e)) }

// LimitError names the limit that refused a client. It matches lb.ErrLimit.
type LimitError struct {
	Limit string // for logs, metrics and the client: "sessions", "rate of new streams per address", ...

	PerClient bool // the limit is for one address, so other clients are served
}

// Error names the limit.
func (e *LimitError) Error() string { return "limit reached: " + e.Limit }

// Unwrap makes errors.Is(err, lb.ErrLimit) true.
func (e *LimitError) Unwrap() error { return lb.ErrLimit }

// Refusal is an error as a client receives it. HTTP uses the status as it is, and the other
// protocols derive their codes from it. A protocol declares its own errors as Refusal values.
type Refusal struct { //nolint:errname // also the reply that is written
	Status    int    // HTTP status
	Retryable bool   // the same request may succeed later
	Reason    string // fixed words: no origin address and no secret
}

// Error returns the reason.
func (r Refusal) Error() string { return r.Reason }

// Write sends the refusal as an HTTP response with a JSON body.
func (r Refusal) Write(w http.ResponseWriter) {
	body, _ := json.Marshal(map[string]any{"code": r.Status, "error": r.Reason}) // cannot fail
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if r.Retryable {
		h.Set("Retry-After", "1")
	}
	if r == ErrChallenge {
		h.Set("WWW-Authenticate", `Basic realm="srsx"`)
	}
	w.WriteHeader(r.Status)
	_, _ = w.Write(body)
}

// translation is a row of the error table. A zero field has no entry.
type translation struct {
	err     error
	status  int    // see RefusalOf
	retry   bool   // with status
	class   string // see ReasonClass
	acquire string // see AcquireResult
	api     int    // see APIStatus
}

// translations is the one error table. An error may wrap several of these. For each column, the
// first matching row with an entry wins. The error texts are metric labels and travel between
// peers: do not change them.
var translations = []translation{ //nolint:gochecknoglobals // a constant table
	{err: ErrStreamName, status: 404},
	{err: ErrAmbiguous, status: 400},
	{err: ErrLoop, status: 508},
	{err: ErrForbidden, status: 403},
	{err: ErrNoDecision, status: 503, retry: true},
	{err: ErrShutdown, status: 503, retry: true, class: "shutdown"},
	{err: ErrMoved, status: 503, retry: true, class: "moved"},
	{err: ErrForgotten, status: 503, retry: true, class: "forgotten"},
	{err: ErrDrained, status: 503, retry: true, class: "drained"},
	{err: ErrRemoved, status: 503, retry: true, class: "removed"},
	{err: ErrKicked, status: 503, retry: true, class: "kicked"},
	{err: ErrSlow, status: 503, retry: true, class: "slow"},
	{err: ErrNotServed, status: 502, class: "origin"},
	{err: ErrRefused, status: 403},

	// Operators see the root cause, while clients learn first that no origin could be chosen.
	{err: ErrUnreachable, class: "origin"},
	{err: ErrOriginLost, class: "origin"},
	{err: lb.ErrNoOrigin, acquire: "no_origin"},
	{err: lb.ErrNotFound, api: 404},
	{err: lb.ErrDuplicateOrigin, api: 409},
	{err: lb.ErrConflict, api: 409},
	{err: lb.ErrLimit, api: 429},

	{err: lb.ErrUndecided, status: 503, retry: true, class: "unplaced", acquire: "undecided", api: 503},
	{err: lb.ErrNoRoom, status: 503, retry: true},
	{err: lb.ErrNoOrigin, status: 503, retry: true, class: "unplaced", api: 503},
	{err: lb.ErrLimit, status: 503, retry: true, acquire: "limit"},
	{err: lb.ErrNotFound, status: 404, retry: true},
	{err: lb.ErrConflict, status: 503, retry: true},
	{err: lb.ErrClosed, status: 503, retry: true, api: 503},
	{err: ErrUnreachable, status: 502, retry: true},
	{err: context.DeadlineExceeded, status: 503, retry: true},
	{err: context.Canceled, status: 503, retry: true},
}

// translate merges the rows that match err. The result's err is that of its status.
func translate(err error) (t translation) {
	for _, row := range translations {
		if !errors.Is(err, row.err) {
			continue
		}
		if t.status == 0 {
			t.err = row.err
			t.status = row.status
			t.retry = row.retry
		}
		t.class = cmp.Or(t.class, row.class)
		t.acquire = cmp.Or(t.acquire, row.acquire)
		t.api = cmp.Or(t.api, row.api)
	}
	return t
}

// RefusalOf translates any error for a client. The first [Refusal] that err wraps wins.
func RefusalOf(err error) Refusal {
	if refusal, ok := errors.AsType[Refusal](err); ok {
		return refusal
	}
	if limit, ok := errors.AsType[*LimitError](err); ok {
		return Refusal{Status: http.StatusTooManyRequests, Retryable: true, Reason: limit.Error()}
	}
	if t := translate(err); t.status != 0 {
		return Refusal{Status: t.status, Retryable: t.retry, Reason: t.err.Error()}
	}
	return Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: "origin failed"}
}

// ParseRefusal returns the error for a reason that another peer sent, or nil if it is unknown.
func ParseRefusal(reason string) error {
	for _, row := range translations {
		if row.status != 0 && row.err.Error() == reason {
			return row.err
		}
	}
	return nil
}

// APIStatus returns the system API's HTTP status for an error.
func APIStatus(err error) int {
	refusal, _ := errors.AsType[Refusal](err)
	return cmp.Or(refusal.Status, translate(err).api, http.StatusBadRequest)
}

// AcquireResult returns the metric label for the result of lb.Balancer.Acquire.
func AcquireResult(err error) string {
	if err == nil {
		return "ok"
	}
	return cmp.Or(translate(err).acquire, "error")
}

// ReasonClass returns the metric label for why a session ended.
func ReasonClass(err error) string {
	if IsNormalEnd(err) {
		return "done"
	}
	fallback := "error"
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		fallback = "timeout"
	}
	return cmp.Or(translate(err).class, fallback)
}

// IsNormalEnd reports whether a session that ends with err has not failed.
func IsNormalEnd(err error) bool { return err == nil || errors.Is(err, io.EOF) }

// urlQuery matches the parameters of URLs inside error texts.
var urlQuery = regexp.MustCompile(`\?[^\s"]*`)

// ReasonText returns an error's text for the log, without URL parameters, which may hold tokens.
func ReasonText(err error) string {
	if IsNormalEnd(err) && !errors.Is(err, ErrCodecChanged) {
		return "client done"
	}
	if urlErr := (*url.Error)(nil); errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	return urlQuery.ReplaceAllString(err.Error(), "?...")
}
