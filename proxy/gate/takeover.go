package gate

import (
	"context"
	"fmt"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/gate/show"
	"srsx/proxy/session/sessions"
)

// A guarded show has one encoder. If another took its place, the guests would get the next performer. SRS refuses a
// second encoder, but MediaMTX drops the first. So the peer decides:
//
//	the newcomer has                    the first still sends   the first is silent or lost
//	the same credentials                refused                 continues the show
//	none, and another address           refused                 begins a new show
//	others, which this peer has checked refused                 begins a new show
//	others, for the origin to check     refused                 refused until the grace is over
//
// The last row needs a first encoder that the origin has accepted. Until then, the newcomer begins a new show.

const (
	// placementLag is how long a stream may count as published after its encoder has stopped.
	placementLag = time.Second
	// turnPoll is how often an encoder looks whether the one before has left. That may ask other peers.
	turnPoll = 100 * time.Millisecond
)

// ErrShowIsTaken refuses a second encoder.
var ErrShowIsTaken = fmt.Errorf("%w: another encoder has this guarded show; stop that one, or run srsx stream end", proxy.ErrForbidden)

// AwaitTurn decides whether an encoder continues the show of its stream, or begins the next. It may wait for the last
// encoder to leave. An error refuses it.
func (c *Client) AwaitTurn(ctx context.Context) error {
	g := c.gate
	e := c.entry

	c.isContested = g.isOnAir(ctx, e.Request.Stream) || g.isOfferedElsewhere(ctx, &e.Request)
	g.joinLatestShow(e)

	err := c.CheckHandover()
	if err != nil {
		return err
	}

	c.mayBegin = !c.isContested || g.isShowOver(ctx, e)
	if c.mayBegin || e.Request.Permit != nil {
		return nil
	}

	c.mayBegin, err = c.judgeRival(ctx)

	return err
}

// IsContested reports whether an encoder has found its stream published.
func (c *Client) IsContested() bool { return c.isContested }

// CheckHandover refuses a new encoder of a guarded stream at an old process, which could not begin its show. Its next
// try reaches the new process.
func (c *Client) CheckHandover() error {
	g := c.gate
	req := &c.entry.Request
	if g.isHandedOver() && req.Permit == nil && g.hasShows(req.Stream) {
		return proxy.ErrShutdown
	}

	return nil
}

// isOnAir reports whether a stream has a publisher. The placement does not say at which peer. So if another peer releases
// a refused encoder or a grace, the stream is unpublished until the first encoder's peer has corrected that.
func (g *Gate) isOnAir(ctx context.Context, stream lb.Stream) bool {
	placement, _, isPlaced := g.host.Balancer().Lookup(stream)
	if placement.Publishing || !isPlaced {
		return placement.Publishing
	}

	return g.shows.IsGuarded(stream) && g.members.IsFed(ctx, stream)
}

// isOfferedElsewhere reports whether WebRTC media has come before the log says that its offer has published the stream.
// It must not begin another show, because that would end the session of its own offer.
func (g *Gate) isOfferedElsewhere(ctx context.Context, req *proxy.Request) bool {
	ask := g.config.PublishedElsewhere

	return req.IsResumed() && g.shows.IsGuarded(req.Stream) && ask != nil && ask(ctx, req.Stream).Any()
}

// isShowOver reports whether an encoder begins a show although its stream is published.
func (g *Gate) isShowOver(ctx context.Context, e *sessions.Entry) bool {
	stream := e.Request.Stream

	record := g.shows.RecordOf(stream)
	if record.Phase == show.Closed {
		return true
	}
	if record.ID == "" || e.Request.IsResumed() || g.host.HasGrace(stream) {
		return false
	}

	placement, _, _ := g.host.Balancer().Lookup(stream)
	isOrphan := placement.Found() // the origin has kept the encoder of a dead peer
	isGivenUp := record.Phase == show.InBreak && time.Since(record.Since) > max(g.host.GraceOf(stream), g.shows.Break())
	if !isOrphan && !isGivenUp && !g.mayBeStale(record.Show) {
		return false
	}

	return !g.members.IsFed(ctx, stream)
}

// judgeRival reports whether an encoder that finds a show running begins its own. An error refuses it.
func (c *Client) judgeRival(ctx context.Context) (mayBegin bool, err error) {
	e := c.entry

	record := c.gate.shows.RecordOf(e.Request.Stream)
	if !c.gate.shows.IsGuarded(e.Request.Stream) || !record.HasOtherEncoder(encoderOf(e)) {
		return false, nil
	}

	hasSameCredentials := strings.HasPrefix(record.Encoder, string(e.Credentials))
	isUndecided := record.Phase != "" && !record.IsOwned

	switch {
	case e.Grant().IsAuthenticated(), hasSameCredentials:
		err = c.awaitEnd(ctx, placementLag+sessions.MaxSilence, c.gate.evictPublishers)
	case !isUndecided: // the origin may yet refuse the newcomer, so that must not end the show for its guests
		err = c.awaitEnd(ctx, placementLag, func(context.Context, lb.Stream) bool { return false })
	}

	return err == nil, err
}

// awaitEnd returns nil when the last encoder has left, or evict reports that it has ended that.
func (c *Client) awaitEnd(ctx context.Context, patience time.Duration, evict func(context.Context, lb.Stream) bool) error {
	stream := c.entry.Request.Stream

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for c.gate.isOnAir(ctx, stream) {
		err := c.CheckHandover() // this process would not hear that the first has left
		if err != nil {
			return err
		}

		if evict(ctx, stream) {
			return nil
		}

		if !jobs.Sleep(ctx, turnPoll) {
			return ErrShowIsTaken
		}
	}

	return nil
}

// evictPublishers ends the silent publishers of a stream at each peer that answers. It reports whether none is left
// that has sent media.
func (g *Gate) evictPublishers(ctx context.Context, stream lb.Stream) (isClear bool) {
	silence := g.table.EvictSilent(stream, sessions.AnyCredentials)
	if silence == 0 && g.config.EvictElsewhere != nil {
		silence = g.config.EvictElsewhere(ctx, stream, sessions.AnyCredentials)
	}

	return silence == 0 && ctx.Err() == nil
}
