package outcome

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/apiview"
	"srsx/proxy/panics"
)

// Reason says why a client was not served. The codes are stable.
type Reason = apiview.Reason

// The reasons.
const (
	NoOrigin     Reason = "no-origin"
	NoRoom       Reason = "no-room"
	Undecided    Reason = "undecided"
	UnknownShow  Reason = "unknown-show"
	Limit        Reason = "limit"
	NoDecision   Reason = "no-decision"
	OriginFailed Reason = "origin-failed"
	AllRefused   Reason = "all-refused"
	Moved        Reason = "moved"
	NoMedia      Reason = "no-media"
	Other        Reason = "other"

	// noFault is for a client that has left, has made a mistake, or was sent away on purpose.
	noFault Reason = ""
)

// explain returns the reason in words, and the operator's next step.
func explain(r Reason) (text, do string) {
	switch r {
	case NoOrigin:
		return "no origin takes the stream", "srsx placement explain STREAM gives the reason for each origin"
	case NoRoom:
		return "no origin for their stream had room", "add an origin, or raise its limits; srsx capacity -origins shows them"
	case Undecided:
		return "no origin is chosen in time", "start any missing peer, or check the disk and the network of the leader, or Redis; run srsx doctor"
	case UnknownShow:
		return "a peer that is cut off holds back stream keys, which may be revoked", "bring the majority or Redis back, or set -serve-alone"
	case Limit:
		return "a limit is reached", "raise it in the section limits, or add a peer or an edge"
	case NoDecision:
		return "access cannot be checked", "check the server of the hooks, or the edge's upstream; run srsx doctor"
	case OriginFailed:
		return "an origin fails", "find it with srsx origin list and read its log; if SRS is full, raise its max_connections"
	case AllRefused:
		return "the origins have refused every encoder since the peer started",
			"read the origin's log: the password may be wrong, or its rules or hooks may refuse the peer's address; srsx adopt moves those to the peer"
	case Moved:
		return "they cannot follow to another origin", "let them reconnect; srsx plan drain ORIGIN names such clients before a drain"
	case NoMedia:
		return "the encoder sends, but no media reaches them", "srsx stream inspect STREAM names the origin; check its log, disk and max_connections"
	default:
		return "of another error", `look for "client refused" and "session ended" in that peer's log`
	}
}

// knownReason judges the errors that mean the same at any time of a session. An error may wrap several of
// them, and the first case wins.
func knownReason(err error) (reason Reason, isKnown bool) {
	limit, isLimit := errors.AsType[*proxy.LimitError](err)

	switch {
	case err == nil, isLimit && limit.PerClient:
		return noFault, true
	case isAny(err, context.Canceled, proxy.ErrPublisherLost, proxy.ErrClientSilent, proxy.ErrSlow, proxy.ErrKicked, proxy.ErrForgotten, proxy.ErrShutdown):
		return noFault, true
	case isAny(err, proxy.ErrNoDecision):
		return NoDecision, true
	case isAny(err, proxy.ErrUnknownShow):
		return UnknownShow, true
	case isAny(err, lb.ErrUndecided):
		return Undecided, true
	case isAny(err, lb.ErrNoRoom):
		return NoRoom, true
	case isAny(err, lb.ErrNoOrigin):
		return NoOrigin, true
	case isAny(err, lb.ErrLimit):
		return Limit, true
	case isAny(err, proxy.ErrRefused) && isAny(err, proxy.ErrUnreachable) && !isAny(err, proxy.ErrOriginLost):
		return noFault, true // a healthy proxy has passed on a refusal, and has no other word for it
	case isAny(err, proxy.ErrClosedUpstream) && !isAny(err, proxy.ErrOriginLost):
		return noFault, true
	case isAny(err, proxy.ErrUnreachable, proxy.ErrOriginLost, proxy.ErrNotServed):
		return OriginFailed, true
	case isAny(err, proxy.ErrMoved, proxy.ErrDrained, proxy.ErrRemoved):
		return Moved, true
	case isAny(err, panics.ErrPanic, proxy.ErrLoop):
		return Other, true
	default:
		return noFault, false
	}
}

// reasonOfRefusal judges an error of admission or placement. Any error counts that does not blame the client
// by a status of 4xx (RFC 9110, section 15.5).
func reasonOfRefusal(err error) Reason {
	if reason, isKnown := knownReason(err); isKnown {
		return reason
	}

	if proxy.RefusalOf(err).Status < http.StatusInternalServerError {
		return noFault
	}

	return Other
}

// reasonOfEnd judges an error of an admitted client. A healthy origin closes a connection at the end of a show
// and for a wrong password, so that alone is no fault.
func reasonOfEnd(a *Attempt) Reason {
	if reason, isKnown := knownReason(a.Err); isKnown {
		return reason
	}

	// For a live body, the protocol has checked the origin, and made ErrRefused of such an end.
	isClosed := isAny(a.Err, proxy.ErrRefused, proxy.ErrOriginClosed) || (a.isHLS() && isAny(a.Err, io.ErrUnexpectedEOF))
	if isClosed || (a.HadMedia && !a.isHLS()) {
		return noFault
	}

	refusal, _ := errors.AsType[proxy.Refusal](a.Err)
	status, _ := errors.AsType[proxy.StatusError](a.Err)
	isUnanswered := !a.HadMedia && proxy.ReasonClass(a.Err) == "timeout"
	if isUnanswered || max(refusal.Status, int(status)) >= http.StatusInternalServerError {
		return OriginFailed
	}

	return noFault
}

func isAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
