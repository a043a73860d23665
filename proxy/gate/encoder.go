package gate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/internal/mint"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// An encoder belongs to one show, as a viewer does, and its permit names that. It is disconnected when its peer hears of
// the next show. Otherwise it could push the next performer out of the origin.

var errShowIsPast = fmt.Errorf("%w (another encoder has begun that)", proxy.ErrNextShow)

// BeginShow must follow [Client.AwaitTurn]. It begins a show, unless the encoder continues one, and waits until the
// viewers of the last one have been checked. It reports whether it has.
func (c *Client) BeginShow(ctx context.Context) bool {
	c.hasBegunShow = c.mayBegin && c.gate.hasShows(c.entry.Request.Stream) && c.gate.beginShow(ctx, c.entry)

	return c.hasBegunShow
}

// hasShows reports whether a stream is guarded, or was so lately.
func (g *Gate) hasShows(stream lb.Stream) bool {
	return g.shows.IsGuarded(stream) || g.shows.Latest(stream) != show.Show{}
}

func (g *Gate) beginShow(ctx context.Context, e *sessions.Entry) bool {
	next := nextShow{Stream: e.Request.Stream, Within: renewalTime}
	if e.Request.MaxWait > 0 {
		next.Within = min(next.Within, e.Request.MaxWait/2)
	}

	writing, cancel := context.WithCancel(ctx)
	defer cancel()

	if !g.contact.lostAt().IsZero() { // the row follows when the log is back
		cancel()
	}

	e.IsUndecided.Store(true) // first, so that its own show does not end it
	next.Show = g.shows.Begin(writing, next.Stream, encoderOf(e))
	g.joinLatestShow(e)

	if e.Grant().IsAuthenticated() {
		g.claimShow(ctx, e)
	}

	if next.Show == "" {
		return false
	}

	g.announceShow(ctx, next)

	return true
}

// joinLatestShow makes a publisher the encoder of the show that this peer knows.
func (g *Gate) joinLatestShow(e *sessions.Entry) {
	if latest := g.shows.Latest(e.Request.Stream).ID; latest != "" {
		amend(e, func(t *mint.Terms) { t.Show = string(latest) })
	}
}

// NoteAccepted is for an encoder that its origin has accepted. Repeat it, because a stream may be locked on air.
func (c *Client) NoteAccepted(ctx context.Context) {
	if c.gate.hasShows(c.entry.Request.Stream) && c.gate.CheckEncoder(c.entry) == nil {
		c.gate.claimShow(ctx, c.entry)
	}
}

// claimShow is for a publisher that this peer has authenticated, or that the origin has accepted.
func (g *Gate) claimShow(ctx context.Context, e *sessions.Entry) {
	if e.IsUndecided.Load() { // the origin has refused any encoder that has begun a show since
		g.joinLatestShow(e)
		e.IsUndecided.Store(false)
	}

	if e.Request.Permit == nil {
		g.shows.Claim(ctx, e.Request.Stream, encoderOf(e))
	} else if e.Request.IsResumed() { // only the other peer has seen its credentials
		g.shows.Claim(ctx, e.Request.Stream, "")
	}
}

// AddLogin implements [proxy.Session.AddLogin]. It begins a new show if the last one had another password. The session
// has only the same address as its encoder. It reports whether it has.
func (c *Client) AddLogin(ctx context.Context, login string) (hasBegun bool) {
	shows := c.gate.shows
	req := &c.entry.Request
	if !req.Publish || !shows.IsGuarded(req.Stream) || shows.HasLogin(req.Stream, login) {
		return false
	}

	hasBegun = !c.hasBegunShow && c.gate.beginShow(ctx, c.entry)
	shows.NoteLogin(ctx, req.Stream, login)

	return hasBegun
}

// NoteStop is for an encoder that has left. Without a grace, its break begins now, because it may be back before
// the log says that it has left.
func (c *Client) NoteStop(ctx context.Context, reason error) {
	if errors.Is(reason, proxy.ErrReplaced) || errors.Is(reason, proxy.ErrShutdown) { // the show may go on without this session
		return
	}

	e := c.entry
	record := c.gate.shows.RecordOf(e.Request.Stream)
	hasSentShow := record.ID != "" && e.Bytes() > 0 && record.ID == showIn(e).ID && record.Encoder == encoderOf(e)

	if hasSentShow && !c.gate.host.HasGrace(e.Request.Stream) {
		c.gate.shows.End(ctx, e.Request.Stream)
	}
}

// NoteUnpublished begins the break of a stream's show. After an outage, this peer cannot tell how long ago its encoder
// has left. The show then gets no break.
func (g *Gate) NoteUnpublished(ctx context.Context, stream lb.Stream) {
	if !g.mayBeStale(g.shows.Latest(stream)) {
		g.shows.End(ctx, stream)
	}
}

// CheckEncoder returns why a session may no longer send, or nil. It reads only local state. A channel's runners
// have their own guard.
func (g *Gate) CheckEncoder(e *sessions.Entry) error {
	req := &e.Request
	if !req.Publish || isOfChannel(req) || !g.shows.IsGuarded(req.Stream) {
		return nil
	}

	latest := g.shows.RecordOf(req.Stream)
	if latest.Phase == show.Closed {
		return proxy.ErrShowEnded
	}
	if showIn(e).ID.Start() >= latest.ID.Start() {
		return nil
	}

	// It still competes with a later encoder, which the origin may refuse.
	if e.IsUndecided.Load() && (!latest.IsOwned || latest.Encoder == encoderOf(e)) {
		return nil
	}

	return errShowIsPast
}

// endPastEncoders ends the encoders whose show is over.
func (g *Gate) endPastEncoders(among []*sessions.Entry) {
	for _, e := range among {
		err := g.CheckEncoder(e)
		if err != nil {
			g.table.End(e.ID, err)
		}
	}
}

// ownShows implements [show.Own].
type ownShows struct{ *Gate }

func (g ownShows) LostLogAt() time.Time { return g.contact.lostAt() }

func (g ownShows) Fed(streams []lb.Stream) []lb.Stream {
	if g.isThawing.Load() { // the end of an encoder may still wait in its socket
		return nil
	}

	if len(streams) == 0 {
		streams = g.table.Published()
	}

	sends := func(e *sessions.Entry) bool { // without bytes, the origin may yet refuse it
		return e.Bytes() > 0 && e.Owner.EndCause() == nil && g.CheckEncoder(e) == nil
	}

	return slices.DeleteFunc(slices.Clone(streams), func(stream lb.Stream) bool {
		return !slices.ContainsFunc(g.table.Publishers(stream), sends)
	})
}
