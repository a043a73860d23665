package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"regexp"
	"strconv"

	"srsx/lb"
)

// Errors of a session's way to its origin.
var (
	// ErrUnreachable means that the stream's origin could not be connected to
	// within the place timeout.
	ErrUnreachable = errors.New("origin unreachable")
	// ErrNotServed means that the stream's origin has no endpoint for the
	// protocol asked for.
	ErrNotServed = errors.New("origin does not serve the protocol")
	// ErrRefused means that the stream's origin does not want the client.
	ErrRefused = errors.New("refused by the origin")
)

// Errors of an [Admission].
var (
	ErrForbidden  = errors.New("not allowed")
	ErrNoDecision = errors.New("nobody can say whether this is allowed")
)

// LimitError says which admission limit refused a client. It matches
// lb.ErrLimit.
type LimitError struct {
	Limit string // for logs, metrics and the client: "sessions", "rate of new streams per address", ...
}

// Error names the limit.
func (e *LimitError) Error() string { return "limit reached: " + e.Limit }

// Unwrap makes errors.Is(err, lb.ErrLimit) true.
func (e *LimitError) Unwrap() error { return lb.ErrLimit }

// Refusal is an error as a client is told it. HTTP uses the status as it is, and the other
// protocols derive their codes from it. A protocol declares its own errors as Refusal values.
type Refusal struct { //nolint:errname // also the reply that is written
	Status    int    // HTTP status
	Retryable bool   // the same request may succeed later
	Reason    string // fixed words: no origin address and no secret
}

// Error returns the reason.
func (r Refusal) Error() string { return r.Reason }

// RefusalOf translates any error for a client. The first [Refusal] that err wraps wins.
func RefusalOf(err error) Refusal {
	if refusal, ok := errors.AsType[Refusal](err); ok {
		return refusal
	}
	if limit, ok := errors.AsType[*LimitError](err); ok {
		return Refusal{Status: http.StatusTooManyRequests, Retryable: true, Reason: limit.Error()}
	}
	for _, known := range knownErrors {
		if errors.Is(err, known.err) {
			return Refusal{Status: known.status, Retryable: known.retryable, Reason: known.err.Error()}
		}
	}
	return Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: "origin failed"}
}

// ParseRefusal returns the error for a reason that another peer sent, or nil if it is unknown.
func ParseRefusal(reason string) error {
	for _, known := range knownErrors {
		if known.err.Error() == reason {
			return known.err
		}
	}
	return nil
}

// ReasonClass returns the metric label for why a session ended.
func ReasonClass(err error) string {
	if err == nil || errors.Is(err, io.EOF) {
		return "done"
	}
	if errors.Is(err, ErrUnreachable) {
		return "origin" // also when no other origin was found afterwards
	}
	for _, known := range knownErrors {
		if known.class != "" && errors.Is(err, known.err) {
			return known.class
		}
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		return "timeout"
	}
	return "error"
}

// Write writes the refusal as JSON, and when to try again where that may help.
func (r Refusal) Write(w http.ResponseWriter) {
	body, err := json.Marshal(map[string]any{"code": r.Status, "error": r.Reason})
	if err != nil {
		body = nil // two plain values always marshal
	}
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	if r.Retryable {
		h.Set("Retry-After", "1")
	}
	w.WriteHeader(r.Status)
	_, _ = w.Write(body)
}

// knownErrors translates the errors that all protocols share. An error may wrap several of them,
// and the first row wins. Their texts are metric labels and travel between peers: do not change them.
var knownErrors = []struct { //nolint:gochecknoglobals // a constant table
	err       error
	status    int
	retryable bool
	class     string // see ReasonClass
}{
	{ErrStreamName, http.StatusNotFound, false, ""},
	{ErrAmbiguous, http.StatusBadRequest, false, ""},
	{ErrLoop, http.StatusLoopDetected, false, ""},
	{ErrForbidden, http.StatusForbidden, false, ""},
	{ErrNoDecision, http.StatusServiceUnavailable, true, ""},
	{ErrShutdown, http.StatusServiceUnavailable, true, "shutdown"},
	{ErrMoved, http.StatusServiceUnavailable, true, "moved"},
	{ErrForgotten, http.StatusServiceUnavailable, true, "forgotten"},
	{ErrDrained, http.StatusServiceUnavailable, true, "drained"},
	{ErrRemoved, http.StatusServiceUnavailable, true, "removed"},
	{ErrKicked, http.StatusServiceUnavailable, true, "kicked"},
	{ErrSlow, http.StatusServiceUnavailable, true, "slow"},
	{ErrNotServed, http.StatusBadGateway, false, "origin"},
	{ErrRefused, http.StatusForbidden, false, ""},
	{lb.ErrUndecided, http.StatusServiceUnavailable, true, "unplaced"},
	{lb.ErrNoOrigin, http.StatusServiceUnavailable, true, "unplaced"},
	{lb.ErrLimit, http.StatusServiceUnavailable, true, ""},
	{lb.ErrNotFound, http.StatusNotFound, true, ""},
	{lb.ErrConflict, http.StatusServiceUnavailable, true, ""},
	{lb.ErrClosed, http.StatusServiceUnavailable, true, ""},
	{ErrUnreachable, http.StatusBadGateway, true, "origin"},
	{context.DeadlineExceeded, http.StatusServiceUnavailable, true, ""},
	{context.Canceled, http.StatusServiceUnavailable, true, ""},
}

// urlQuery matches the parameters of URLs inside error texts.
var urlQuery = regexp.MustCompile(`\?[^\s"]*`)

// ReasonText is the reason as logged: without the parameters of any URL, as
// they hold tokens.
func ReasonText(err error) string {
	if err == nil || errors.Is(err, io.EOF) {
		return "client done"
	}
	if urlErr := (*url.Error)(nil); errors.As(err, &urlErr) {
		err = urlErr.Err
	}
	return urlQuery.ReplaceAllString(err.Error(), "?...")
}

// ErrStreamName is the error of every Identify function for input that names
// no stream; its text says why.
var ErrStreamName = errors.New("not a stream name")

// ErrAmbiguous refuses a request that an origin would take for another than the admitted one.
var ErrAmbiguous = errors.New("ambiguous request: name the stream and the direction once")
