package session

import (
	"context"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
)

// watch makes a session follow its stream between requests too, so that it holds up no drain.
func (r *Registry) watch(table *Table) {
	table.onOpen = func(open *Session) {
		open.follower = follow.Lease(onPrimary{open.Session, r, open}, failover.Config{}, func(err error) { table.End(open, err) })
	}
}

// IsUsable reports whether a session is at its stream's primary origin, or could go there.
func (r *Registry) IsUsable(open *Session) bool {
	if r.isCurrent(open) {
		return true
	}
	open.recovered.Store(false)
	return open.follower.Settle() == nil
}

// isCurrent reports whether a session's origin is up and is the primary of its stream. It also
// notes a publisher, because a new placement has none at first.
func (r *Registry) isCurrent(open *Session) bool {
	placement, origin, placed := r.Streams.Finder.Lookup(open.key.Stream)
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
	registry *Registry
	open     *Session
}

func (p onPrimary) Watch(changed func()) {
	p.Session.Watch(func() {
		p.open.recovered.Store(false)
		changed()
	})
}

func (p onPrimary) Targets() proxy.Targets {
	own := p.Origin()
	if p.registry.isCurrent(p.open) || p.open.recovered.Load() {
		return proxy.Targets{{Origin: own, Role: proxy.Live}}
	}

	targets := p.Session.Targets()                          // second, so that they show the move that has just begun
	_, isOrigin := p.registry.Streams.Finder.Origin(own.ID) // else it is a peer, which follows the stream itself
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
	for _, source := range p.open.Sources.All() {
		p.registry.OnMove(source, from)
	}
	p.Session.Joined(origin, err)
	p.arrive()
}

// arrive makes a drain wait for the player's next request, if that may be its last.
func (p onPrimary) arrive() {
	if len(p.open.Sources.All()) > 0 && p.open.HasChangedFormat(p.registry.Streams) {
		p.NoteChangeover(proxy.ChangingOver)
	}
}

// NoteSource records that a session has got a media playlist from an origin.
func (s *Session) NoteSource(from Source, origin lb.OriginID) {
	from.ServedBy = origin
	s.Sources.add(from)
	if left := s.left.Load(); left != nil && left.ID != origin {
		s.NoteChangeover(proxy.ChangedOver)
	}
}

func (p onPrimary) leave(from lb.Origin) {
	p.open.left.Store(&HashedOrigin{from.ID, from.Incarnation, route.FingerprintOf(from)})
}

// HasChangedFormat reports whether only one of a session's last two origins may write fMP4.
func (s *Session) HasChangedFormat(streams *route.Streams) bool {
	left := s.left.Load()
	if left == nil {
		return false
	}

	former, _ := streams.Finder.Origin(left.ID)
	from := streams.ProfileOf(former.Origin)
	to := streams.ProfileOf(s.Origin())
	return from.Known && to.Known && from.FragmentedHLS != to.FragmentedHLS
}
