package routing

import (
	"context"
	"errors"
	"slices"

	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

// notifyEnd tells the hooks that a session has ended. A refused publisher ends no stream, but SRS
// refuses a second one only by closing its connection. The sign of that is an earlier publisher
// that is still connected. The placement cannot tell: it lags when an encoder reconnects.
func (r *Router) notifyEnd(s *session, used proxy.Usage, cause error) {
	isEarlier := func(e *sessions.Entry) bool { return e.Request.Publish && e.Started.Before(s.Started) }
	switch {
	case errors.Is(cause, proxy.ErrReplaced): // the hooks have admitted its successor already
		s.client.Leave(used, true)
	case !s.Request.Publish, used.Duration > refusalTime:
		s.client.Leave(used, false)
	case errors.Is(cause, proxy.ErrRefused), slices.ContainsFunc(r.OfStream(s.Request.Stream), isEarlier):
		s.client.Leave(used, true)
	case s.contested && r.config.PublishedElsewhere != nil:
		go func() { // End must not block; at shutdown the hooks wait for this
			s.client.Leave(used, r.config.PublishedElsewhere(context.WithoutCancel(s.ctx), s.Request.Stream).StartedBefore(s.Started))
		}()
	default:
		s.client.Leave(used, false)
	}
}
