package hls

import (
	"context"
	"errors"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

// watch makes a session follow its stream between requests too, so that it holds up no drain.
func (s *Server) watch(table *sessionTable) {
	table.onOpen = func(open *session) {
		open.follower = follow.Lease(onPrimary{open.Session, s, open}, failover.Config{}, func(err error) { table.end(open, err) })
	}
}

// isUsable reports whether a session is at its stream's primary origin, or could go there.
func (s *Server) isUsable(open *session) bool {
	if s.isCurrent(open) {
		return true
	}
	open.recovered.Store(false)
	return open.follower.Settle() == nil
}

// isCurrent reports whether a session's origin is up and is the primary of its stream. It also
// notes a publisher, because a new placement has none at first.
func (s *Server) isCurrent(open *session) bool {
	placement, origin, placed := s.config.Finder.Lookup(open.key.stream)
	if placement.Publishing && !open.published.Load() {
		open.published.Store(true)
	}
	return placed && origin.State != lb.Down && placement.Incarnation == open.Origin().Incarnation
}

// onPrimary is a session as its follower sees it: the only target is the primary origin. Each copy
// cuts other segments, so all peers must read the same one. The placement decides, and not what
// this peer thinks of an origin's health.
type onPrimary struct {
	proxy.Session
	server *Server
	open   *session
}

func (p onPrimary) Watch(changed func()) {
	p.Session.Watch(func() {
		p.open.recovered.Store(false)
		changed()
	})
}

func (p onPrimary) Targets() proxy.Targets {
	own := p.Origin()
	if p.server.isCurrent(p.open) || p.open.recovered.Load() {
		return proxy.Targets{{Origin: own, Role: proxy.Live}}
	}
	targets := p.Session.Targets()                       // second, so that they show the move that has just begun
	_, isOrigin := p.server.config.Finder.Origin(own.ID) // else it is a peer, which follows the stream itself
	if isOrigin && targets.Role(own.ID) != proxy.Leaving {
		return nil
	}
	return targets
}

func (p onPrimary) Recover(ctx context.Context, from lb.Origin, cause error) error {
	p.leave(from)
	err := p.Session.Recover(ctx, from, cause)
	p.open.recovered.Store(true)
	p.arrive()
	return err
}

func (p onPrimary) Joined(origin lb.Origin, err error) {
	from := p.Origin()
	p.leave(from)
	for _, source := range p.open.sources.all() {
		p.server.startHandoff(source, from)
	}
	p.Session.Joined(origin, err)
	p.arrive()
}

// arrive makes a drain wait for the player's next request, if that may be its last.
func (p onPrimary) arrive() {
	if len(p.open.sources.all()) > 0 && p.server.hasChangedFormat(p.open) {
		p.NoteChangeover(proxy.ChangingOver)
	}
}

// noteSource records that a session has got a media playlist from an origin.
func (s *session) noteSource(from source, origin lb.OriginID) {
	from.servedBy = origin
	s.sources.add(from)
	if left := s.left.Load(); left != nil && left.id != origin {
		s.NoteChangeover(proxy.ChangedOver)
	}
}

func (p onPrimary) leave(from lb.Origin) {
	p.open.left.Store(&hashedOrigin{from.ID, from.Incarnation, fingerprintOf(from)})
}

// outlasts reports whether a session goes on after an error. It does if it plays a stream that may
// be about to change origins.
func (s *Server) outlasts(open *session, err error) bool {
	if errors.Is(err, errSegmentLost) || errors.Is(err, errOtherFormat) {
		return true
	}
	return isOutage(err) && (!s.isCurrent(open) || open.published.Load())
}
