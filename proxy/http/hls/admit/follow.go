package admit

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/transport/http1"
)

// watch makes a session follow its stream between requests too, so that it holds up no drain.
func (g *Gate) watch(open *Session) {
	if open.Key.IsPull || !g.Streams.HasCache { // the viewers of an edge have no origin
		open.follower = follow.Lease(onPrimary{open.Session, g, open}, failover.Config{}, func(err error) { g.End(open, err) })
	}
}

// isUsable reports whether a session is at its stream's primary origin, could go there, or needs none.
func (g *Gate) isUsable(open *Session) bool {
	if open.follower == nil || g.isCurrent(open) {
		return true
	}
	open.recovered.Store(false)
	return open.follower.Settle() == nil
}

// isCurrent reports whether a session's origin is up and is the primary of its stream. It also
// notes a publisher, because a new placement has none at first.
func (g *Gate) isCurrent(open *Session) bool {
	placement, origin, placed := g.Streams.Finder.Lookup(open.Key.Stream)
	if placement.Publishing && !open.Published.Load() {
		open.Published.Store(true)
	}
	return placed && origin.State != lb.Down && placement.Incarnation == open.Origin().Incarnation
}

// onPrimary is a session as its follower sees it: the only target is the primary origin. Each copy
// cuts other segments, so all peers must read the same one. The placement decides, and not what
// this peer thinks of an origin's health.
type onPrimary struct {
	proxy.Session
	gate *Gate
	open *Session
}

func (p onPrimary) Watch(changed func()) {
	p.Session.Watch(func() {
		p.open.recovered.Store(false)
		changed()
	})
}

func (p onPrimary) Targets() proxy.Targets {
	own := p.Origin()
	if p.gate.isCurrent(p.open) || p.open.recovered.Load() {
		return proxy.Targets{{Origin: own, Role: proxy.Live}}
	}

	targets := p.Session.Targets()                      // second, so that they show the move that has just begun
	_, isOrigin := p.gate.Streams.Finder.Origin(own.ID) // else it is a peer, which follows the stream itself
	if isOrigin && targets.Role(own.ID) != proxy.Leaving {
		return nil
	}
	return targets
}

func (p onPrimary) Recover(ctx context.Context, from lb.Origin, cause error) error {
	p.open.Former.Store(&from)
	p.open.Interrupted.Store(p.open.Key.IsPull)
	err := p.Session.Recover(ctx, from, cause)
	p.open.recovered.Store(true)
	p.arrive()
	return err
}

func (p onPrimary) Joined(origin lb.Origin, err error) {
	from := p.Origin()
	p.open.Former.Store(&from)
	for _, source := range p.open.Sources.All() {
		p.gate.Handoffs.StartHandoff(source, from)
	}
	p.Session.Joined(origin, err)
	p.arrive()
}

// arrive makes a drain wait for the player's next request, if that may be its last.
func (p onPrimary) arrive() {
	if len(p.open.Sources.All()) > 0 && p.open.HasChangedFormat(p.gate.Streams) {
		p.NoteChangeover(proxy.ChangingOver)
	}
}

// NoteSource records that a session has got a media playlist from an origin.
func (s *Session) NoteSource(from Source, origin lb.OriginID) {
	from.ServedBy = origin
	s.Sources.Set(from.Tracked.Playlist, &from)
	if left := s.Former.Load(); left != nil && left.ID != origin {
		s.NoteChangeover(proxy.ChangedOver)
	}
}

// HasChangedFormat reports whether only one of a session's last two origins may write fMP4.
func (s *Session) HasChangedFormat(streams *route.Streams) bool {
	left := s.Former.Load()
	if left == nil {
		return false
	}

	former, _ := streams.Finder.Origin(left.ID)
	from := streams.ProfileOf(former.Origin)
	to := streams.ProfileOf(s.Origin())
	return from.Known && to.Known && from.FragmentedHLS != to.FragmentedHLS
}

// Outlasts reports whether a session goes on after an error. It does if it plays a stream that may
// be about to change origins.
func (g *Gate) Outlasts(open *Session, err error) bool {
	if errors.Is(err, ErrSegmentLost) || errors.Is(err, ErrOtherFormat) || errors.Is(err, ErrOtherShow) || errors.Is(err, ErrNotListed) {
		return true
	}
	return IsOutage(err) && (!g.isCurrent(open) || open.Published.Load())
}

// IsOutage reports whether a change of origins can cause the error.
func IsOutage(err error) bool {
	outages := []error{proxy.ErrUnreachable, proxy.ErrMoved, proxy.ErrDrained, proxy.ErrRemoved, lb.ErrNoOrigin, lb.ErrUndecided}
	return MayHaveDied(err) || slices.ContainsFunc(outages, func(outage error) bool { return errors.Is(err, outage) })
}

// MayHaveDied reports whether the death of a connected origin can cause the error.
func MayHaveDied(err error) bool {
	return http1.IsOriginFailure(err) && !errors.Is(err, link.ErrTooLong)
}

// ErrSegmentLost makes players skip a segment. After a 5xx, hls.js would retry it for half a minute.
var ErrSegmentLost = proxy.Refusal{Status: http.StatusNotFound, Reason: "the origin of this segment is gone"}

// ErrOtherShow makes players skip a segment too. Its name means other media by now.
var ErrOtherShow = proxy.Refusal{Status: http.StatusNotFound, Reason: "this link is for an earlier show"}

// ErrNotListed refuses a name that a viewer has guessed. The origin may have that file from an earlier show.
var ErrNotListed = proxy.Refusal{Status: http.StatusNotFound, Reason: "the playlist of this show does not list the file"}

// ErrOtherFormat stops a player at once. No playlist of the next origin can continue the one that it has.
var ErrOtherFormat = proxy.Refusal{
	Status: http.StatusGone, Reason: "the stream has moved to another kind of origin; load its address again",
}
