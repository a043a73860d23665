package routing

import (
	"context"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/recovery"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/uplink"
)

// open admits a session, finds its origin, and adds it to the table. asked is its stream before it was resolved.
func (r *Router) open(ctx context.Context, s *session, asked lb.Stream) error {
	if r.IsClosed() {
		return proxy.ErrShutdown
	}

	waiting, cancel := context.WithTimeout(ctx, s.patience())
	defer cancel()

	client, err := r.Gate.Admit(waiting, &s.Entry, asked)
	if err != nil {
		return err
	}
	s.client = client

	if s.Request.Publish {
		err = r.openEncoder(waiting, s)
	} else {
		err = r.openViewer(waiting, s)
	}

	if err == nil {
		s.Started = time.Now()
		err = r.Add(&s.Entry)
	}
	if err != nil {
		s.release()
		s.client.Leave(proxy.Usage{}, s.contested) //nolint:contextcheck // a consent waits a second at most

		return err
	}

	s.endIf((*recovery.Snapshot).ObeyEarlierMove)
	s.client.Follow(ctx)

	return nil
}

// patience is the time for the admission and the placement together.
func (s *session) patience() time.Duration {
	if s.Request.MaxWait > 0 {
		return min(s.connector.config.PlaceTimeout, s.Request.MaxWait)
	}

	return s.connector.config.PlaceTimeout
}

//nolint:contextcheck // the start of a channel has its own time, and the placement then gets all of its own
func (r *Router) openViewer(ctx context.Context, s *session) error {
	if r.startChannel(s.ctx, &s.Request) {
		s.client.JoinOwnShow()

		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(s.ctx, s.patience())
		defer cancel()
	}

	return r.place(ctx, s)
}

//nolint:contextcheck // the start of a show has its own time, and the placement then gets all of its own
func (r *Router) openEncoder(ctx context.Context, s *session) error {
	err := s.client.AwaitTurn(ctx)
	s.contested = s.client.IsContested()
	if err != nil {
		return err
	}

	if s.client.BeginShow(s.ctx) {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(s.ctx, s.patience())
		defer cancel()
	}

	err = r.place(ctx, s)
	if err != nil {
		return err
	}

	err = r.replaceEarlier(ctx, s)
	if err != nil {
		return err
	}

	if s.isOriginDown() {
		_ = s.changeLease(ctx, s.reacquire) // otherwise the dial fails, and starts a recovery
	}

	if s.isNewEncoder() { // it may have waited for seconds; the origin has any other already
		err = s.ConfirmShow(ctx)
		if err != nil {
			return err
		}
	}

	if s.Request.Protocol != lb.RTMP { // the others do not use Dial
		s.arriveAt(ctx, s.Origin())
	}

	return s.client.CheckHandover()
}

func (r *Router) place(ctx context.Context, s *session) error {
	if s.Request.Protocol == lb.SRT && r.needsEncryption(s.Request.Stream) {
		return uplink.ErrSRT
	}

	if s.Request.Shared {
		return nil
	}
	err := r.Gate.AdmitPlacement(ctx, s.Request)
	if err != nil {
		return err
	}
	done := tracing.Step(ctx, "place")
	lease, err := r.acquire(ctx, s.Request)
	done(err)
	s.SetLease(lease, err == nil)
	if err != nil {
		return err
	}

	if s.Request.Publish {
		return s.findRoomToPublish(ctx)
	}

	return s.takeOwnSeat(ctx)
}
