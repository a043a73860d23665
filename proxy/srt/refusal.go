package srt

import (
	"errors"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/srt/wire"
)

var errOldVersion = proxy.Refusal{
	Status: http.StatusHTTPVersionNotSupported, Reason: "caller speaks only version 4 of the handshake, which has no stream id",
}

// reasonOf returns the rejection code for an error. An origin's own code passes through.
func reasonOf(err error) wire.Reason {
	if rejected, ok := errors.AsType[rejectedError](err); ok {
		return rejected.reason
	}
	switch status := proxy.RefusalOf(err).Status; status {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusMethodNotAllowed,
		http.StatusServiceUnavailable, http.StatusLoopDetected:
		return wire.HTTPBase + wire.Reason(status)
	case http.StatusTooManyRequests:
		return wire.Overload
	case wire.ErrHandshake.Status:
		return wire.Rogue
	case errOldVersion.Status:
		return wire.OldVersion
	default:
		return wire.BadGateway
	}
}

// rejectedError is a rejection by the origin.
type rejectedError struct{ reason wire.Reason }

func (rejectedError) Unwrap() error { return proxy.ErrRefused }

func (r rejectedError) Error() string { return "origin rejected the handshake: " + r.reason.String() }
