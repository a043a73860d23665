package proxy

import (
	"errors"
	"net/http"
)

// NoAnswer is the reason of the [Refusal] for an origin that has taken a connection and ignores the request.
const NoAnswer = "origin does not answer"

// IsNoAnswer reports whether a session that has had no media ends because its origin kept silent. The
// silence of a client has errors of its own.
func IsNoAnswer(err error) bool {
	if refusal, ok := errors.AsType[Refusal](err); ok {
		return refusal.Reason == NoAnswer || refusal.Status == http.StatusGatewayTimeout
	}
	return ReasonClass(err) == "timeout"
}
