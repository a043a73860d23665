package routing

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/session/follow"
	"srsx/proxy/session/recovery"
	"srsx/proxy/tracing"
)

var errDeclaredDown = errors.New("it was declared down")

func (s *session) Dial(ctx context.Context) (net.Conn, error) {
	ctx, cancel := s.bounded(tracing.WithSession(ctx, s))
	defer cancel()

	s.dialled.Store(true)

	dial := s.dial
	for {
		origin := s.Origin()
		began := time.Now()
		done := tracing.Step(ctx, "dial")
		conn, err := dial(ctx, origin)
		done(err)
		if err == nil {
			return conn, nil
		}

		if ended := s.EndCause(); ended != nil || !errors.Is(err, proxy.ErrUnreachable) || errors.Is(ctx.Err(), context.Canceled) {
			return nil, cmp.Or(ended, err)
		}

		wasDown := s.describe(origin).IsDown // before the recovery looks, so that no verdict falls between the two

		machine := recovery.Machine{State: recovery.Unreached, Cause: err, DialedAt: began}
		err = follow.Drive(ctx, &recoverer{session: s, from: origin, machine: machine})
		if err == nil {
			err = s.ConfirmShow(ctx)
		}
		if err != nil {
			return nil, err
		}

		dial = s.redial
		if wasDown && s.Origin().ID == origin.ID { // the recovery tries it in spite of its verdict
			dial = s.dial
		}
	}
}

// redial is dial for a client that has already lost time. It gives up when the balancer declares the origin down,
// because a silent host would use up the time that the client needs for the next origin.
func (s *session) redial(ctx context.Context, origin lb.Origin) (net.Conn, error) {
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)

	go func() {
		for jobs.Sleep(ctx, verdictPoll) {
			if s.describe(origin).IsDown {
				giveUp(errDeclaredDown)
			}
		}
	}()

	conn, err := s.dial(ctx, origin)
	if err != nil && errors.Is(context.Cause(ctx), errDeclaredDown) {
		return nil, fmt.Errorf("dial origin %s: %w: %w", origin.Name(), proxy.ErrUnreachable, errDeclaredDown)
	}

	return conn, err
}

// dial connects to an origin, and prepares that for the session's request.
func (s *session) dial(ctx context.Context, origin lb.Origin) (net.Conn, error) {
	err := s.takeSeat(ctx, origin)
	if err == nil {
		err = s.prepareDial(ctx, origin)
	}
	if err != nil {
		return nil, err
	}

	conn, err := s.connector.dialOrigin(ctx, origin, s.Request.Protocol)
	if err != nil {
		return nil, err
	}

	s.arriveAt(ctx, origin)

	return conn, nil
}

// prepareDial leaves the dial its time. A dial that starts too late would count against a healthy origin.
func (s *session) prepareDial(ctx context.Context, origin lb.Origin) error {
	config := &s.connector.config
	if config.BeforeDial == nil || s.Request.Protocol != lb.HTTP {
		return nil
	}

	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, deadline.Add(-config.dialTimeout()))
		defer cancel()
	}

	return config.BeforeDial(ctx, origin, s.Request)
}

// arriveAt must precede the media that a publisher sends to an origin.
func (s *session) arriveAt(ctx context.Context, origin lb.Origin) {
	if s.Request.Publish {
		s.connector.config.Shows.Arrive(ctx, origin, s.Request.Stream, s.Request.Host)
	}
}
