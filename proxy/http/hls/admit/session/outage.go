package session

import (
	"errors"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/playlist"
	"srsx/proxy/transport/http1"
)

// Outlasts reports whether a session goes on after an error. It does if it plays a stream that may
// be about to change origins.
func (r *Registry) Outlasts(open *Session, err error) bool {
	if errors.Is(err, ErrSegmentLost) || errors.Is(err, ErrOtherFormat) || errors.Is(err, ErrOtherShow) {
		return true
	}
	return IsOutage(err) && (!r.isCurrent(open) || open.published.Load())
}

// IsOutage reports whether a change of origins can cause the error.
func IsOutage(err error) bool {
	outages := []error{proxy.ErrUnreachable, proxy.ErrMoved, proxy.ErrDrained, proxy.ErrRemoved, lb.ErrNoOrigin, lb.ErrUndecided}
	return MayHaveDied(err) || slices.ContainsFunc(outages, func(outage error) bool { return errors.Is(err, outage) })
}

// MayHaveDied reports whether the death of a connected origin can cause the error.
func MayHaveDied(err error) bool {
	return http1.IsOriginFailure(err) && !errors.Is(err, playlist.ErrTooLong)
}

// ErrSegmentLost makes players skip a segment. After a 5xx, hls.js would retry it for half a minute.
var ErrSegmentLost = proxy.Refusal{Status: http.StatusNotFound, Reason: "the origin of this segment is gone"}

// ErrOtherShow makes players skip a segment too. Its name means other media by now.
var ErrOtherShow = proxy.Refusal{Status: http.StatusNotFound, Reason: "this link is for an earlier show"}

// ErrOtherFormat stops a player at once. No playlist of the next origin can continue the one that it has.
var ErrOtherFormat = proxy.Refusal{
	Status: http.StatusGone, Reason: "the stream has moved to another kind of origin; load its address again",
}
