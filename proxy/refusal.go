package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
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
	ErrUnanswered = errors.New("nobody can say whether this is allowed")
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

// RefusedFor returns the error that [RefusalOf] turns into a reason, nil for any other
// text: peers refuse each other in these words too.
func RefusedFor(reason string) error {
	for _, known := range refusals() {
		if known.err.Error() == reason {
			return known.err
		}
	}
	return nil
}

// RefusalOf puts an error of [Opener.Open], of [Session] or of an Identify
// function into terms that each protocol can translate. The reason is made of
// fixed words, so that no address of an origin and no secret gets out.
func RefusalOf(err error) Refusal {
	if limit := (*LimitError)(nil); errors.As(err, &limit) {
		return Refusal{Status: http.StatusTooManyRequests, Retryable: true, Reason: limit.Error()}
	}
	for _, known := range refusals() {
		if errors.Is(err, known.err) {
			known.Reason = known.err.Error()
			return known.Refusal
		}
	}
	return Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: "origin failed"}
}

// Answer writes the refusal as JSON, and when to try again where that may help.
func (r Refusal) Answer(w http.ResponseWriter) {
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

type refusal struct {
	err error
	Refusal
}

// refusals is ordered: an error may wrap several, and the first is the one
// that tells the client most.
func refusals() []refusal {
	unavailable := Refusal{Status: http.StatusServiceUnavailable, Retryable: true}
	return []refusal{
		{ErrStreamName, Refusal{Status: http.StatusNotFound}},
		{ErrAmbiguous, Refusal{Status: http.StatusBadRequest}},
		{ErrLoop, Refusal{Status: http.StatusLoopDetected}},
		{ErrForbidden, Refusal{Status: http.StatusForbidden}},
		{ErrUnanswered, unavailable},
		{ErrShutdown, unavailable},
		{ErrMoved, unavailable},
		{ErrForgotten, unavailable},
		{ErrDrained, unavailable},
		{ErrRemoved, unavailable},
		{ErrKicked, unavailable},
		{ErrSlow, unavailable},
		{ErrNotServed, Refusal{Status: http.StatusBadGateway}},
		{ErrRefused, Refusal{Status: http.StatusForbidden}},
		{lb.ErrUndecided, unavailable},
		{lb.ErrNoOrigin, unavailable},
		{lb.ErrLimit, unavailable},
		{lb.ErrNotFound, Refusal{Status: http.StatusNotFound, Retryable: true}},
		{lb.ErrConflict, unavailable},
		{lb.ErrClosed, unavailable},
		{ErrUnreachable, Refusal{Status: http.StatusBadGateway, Retryable: true}},
		{context.DeadlineExceeded, unavailable},
		{context.Canceled, unavailable},
	}
}
