package rtmp

import (
	"errors"
	"io"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/transport/rtmpwire"
)

// Errors that a client reads in the description of a status.
var (
	errRedirect      = badOrigin("origin redirects to an address that is no registered origin")
	errRedirectLoop  = badOrigin("origin redirects in a circle")
	errOriginClosed  = proxy.ErrOriginClosed
	errNoStream      = badOrigin("origin refused createStream")
	errOriginTimeout = proxy.ErrOriginSilent
	errIdle          = proxy.Refusal{Status: http.StatusRequestTimeout, Reason: "publisher sends nothing"}
	errStreams       = proxy.Refusal{Status: http.StatusBadRequest, Reason: "too many streams on one connection"}
)

func badOrigin(reason string) proxy.Refusal {
	return proxy.Refusal{Status: http.StatusBadGateway, Retryable: true, Reason: reason}
}

func refusalStatus(s start, reason string) *rtmpwire.Message {
	if s.publish {
		return s.command.Status("error", "NetStream.Publish.Rejected", reason)
	}
	return s.command.Status("error", "NetStream.Play.Failed", reason)
}

// otherStreamStatus refuses a second stream or direction on a connection.
func otherStreamStatus(command rtmpwire.Command) *rtmpwire.Message {
	other := start{command: command, publish: command.Name == "publish"}
	return refusalStatus(other, "a connection publishes or plays one stream: use another for this one")
}

// statusOf returns the status for a session that ended or failed to start.
func statusOf(s start, err error) *rtmpwire.Message {
	ended := errors.Is(err, errOriginEnded) || errors.Is(err, proxy.ErrOriginLost)
	switch refused, byOrigin := errors.AsType[refusedError](err); {
	case byOrigin && refused.info.Text("code") != "":
		return s.command.Status("error", refused.info.Text("code"), refused.info.Text("description"))
	case byOrigin:
		return refusalStatus(s, refused.info.Text("description"))
	case ended && s.forEdge: // the origin may have died, so the edge should fail over
		return refusalStatus(s, proxy.ErrUnreachable.Error())
	case ended && !s.publish, errors.Is(err, io.EOF):
		return s.command.Status("status", "NetStream.Play.UnpublishNotify", "the stream has ended at its origin")
	case errors.Is(err, edge.ErrDuration):
		return s.command.Status("status", "NetStream.Play.Stop", err.Error())
	default:
		return refusalStatus(s, proxy.RefusalOf(err).Reason)
	}
}
