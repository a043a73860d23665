package srt

import (
	"context"
	"errors"
	"net/http"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/health"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/uplink"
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

func (r rejectedError) isForPassphrase() bool {
	return r.reason == wire.BadSecret || r.reason == wire.Unsecure
}

// mayLackPassphrase reports whether an origin may have rejected the flow for its passphrase. MediaMTX does not say why.
func (f *flow) mayLackPassphrase(err error) bool {
	rejected, _ := errors.AsType[rejectedError](err)

	return rejected.isForPassphrase() || (rejected.reason == wire.Peer && f.hello.Encrypted())
}

// explainRejection returns [proxy.ErrUpstreamStops] if a stopping peer has caused err, and otherwise err. A rejection
// has only a code, but such a peer has also closed its RTMP port.
func explainRejection(ctx context.Context, origin lb.Origin, err error) error {
	rejected, _ := errors.AsType[rejectedError](err)
	if rejected.reason != reasonOf(proxy.ErrShutdown) || len(origin.Endpoints.RTMP) == 0 {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	closed := health.Checker{}.CheckPort(ctx, uplink.Address(origin.Endpoints.RTMP[0]))
	if errors.Is(closed, syscall.ECONNREFUSED) {
		return proxy.ErrUpstreamStops
	}

	return err
}
