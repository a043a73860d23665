package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
)

// gateHost implements [gate.Host].
type gateHost struct{ *Router }

func (r gateHost) Refuse(id uint64, req proxy.Request, err error) *proxy.OpenError {
	return r.refuse(id, req, err)
}

func (r gateHost) GraceOf(stream lb.Stream) time.Duration { return r.config.graceOf(stream) }

func (r gateHost) HasGrace(stream lb.Stream) bool {
	r.graces.mu.Lock()
	defer r.graces.mu.Unlock()

	return r.graces.byStream[stream] != nil
}

func (r gateHost) EndGrace(stream lb.Stream) { r.endGrace(stream, func(*Grace) bool { return true }) }

// isNewEncoder is false for a channel, and for an encoder that another peer or process has admitted.
func (s *session) isNewEncoder() bool { return s.Request.Publish && s.Request.Permit == nil }

// ConfirmShow implements [proxy.Follower].
func (s *session) ConfirmShow(ctx context.Context) error {
	err := s.client.ConfirmShow(ctx)
	if err != nil {
		s.Cancel(err)
	}

	return err
}

// AddLogin implements [proxy.Session].
func (s *session) AddLogin(ctx context.Context, login string) error {
	if s.client.AddLogin(ctx, login) {
		s.arriveAt(ctx, s.Origin())
	}

	return s.EndCause()
}

// noteSending is for a publisher whose media flows.
func (s *session) noteSending() {
	if isAccepted := s.acceptAge == jobs.Never; isAccepted && s.ctx.Err() == nil {
		s.client.NoteAccepted(s.ctx)
	}
}

func (c *connector) isPublished(stream lb.Stream) bool {
	placement, _, _ := c.Balancer().Lookup(stream)

	return placement.Publishing
}
