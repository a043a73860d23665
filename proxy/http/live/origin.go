package live

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// openStream requests a live body. SRS sends no response head until the stream has a publisher, and
// refuses by closing the connection. Both look like a failed origin, so a second request tells them
// apart: the viewer of a healthy origin keeps waiting, or gets [follow.ErrClosedEarly].
func openStream(ctx context.Context, client *http1.Client, session proxy.Session, request *http1.OriginRequest, b wanted) (*http1.Response, error) {
	ctx, abort := context.WithCancelCause(ctx) // otherwise it ends with the session
	return openAbortable(ctx, abort, client, session, request, b)
}

// openAbortable is [openStream] for a caller that has a context for this request alone. abort cancels it.
func openAbortable(
	ctx context.Context, abort context.CancelCauseFunc, client *http1.Client, session proxy.Session, request *http1.OriginRequest, b wanted,
) (*http1.Response, error) {
	waiting, stopWaiting := context.WithCancel(ctx)
	defer stopWaiting()
	defer time.AfterFunc(client.Timeout/2, func() {
		defer panics.Recover(abort)
		if hangs(waiting, client, session) {
			abort(http1.ErrTimeout)
		}
	}).Stop()
	response, err := b.request(ctx, client, session, request)
	switch {
	case err == nil && response.IsShutdownPage():
		response.Close()
		return nil, http1.OriginFailure(proxy.ErrUpstreamStops)
	case err == nil && response.Status >= http.StatusMultipleChoices:
		time.AfterFunc(client.Timeout, func() { abort(http1.ErrTimeout) }) // bounds the error page
	case err != nil && ctx.Err() != nil:
		err = context.Cause(ctx)
	case errors.Is(err, io.ErrUnexpectedEOF) && client.IsHealthy(ctx, session):
		err = follow.ErrClosedEarly
	}
	return response, err
}

// hangs checks the origin until it fails or ctx ends.
func hangs(ctx context.Context, client *http1.Client, session proxy.Session) bool {
	for healthy := true; healthy; {
		asked := time.Now()
		healthy = client.IsHealthy(ctx, session)
		if !jobs.Sleep(ctx, client.Timeout/2-time.Since(asked)) { // an origin without that path still gets the whole timeout
			return false
		}
	}
	return ctx.Err() == nil
}
