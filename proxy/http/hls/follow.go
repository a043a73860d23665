package hls

import (
	"errors"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
)

// watch makes a session follow its stream between requests too, so that it holds up no drain.
func (s *Server) watch(table *sessionTable) {
	table.onOpen = func(open *session) {
		open.Watch(func() {
			go func() {
				if err := s.follow(open); err != nil {
					table.end(open, err)
				}
			}()
		})
	}
}

// isUsable reports whether a session is at its stream's primary origin, or could go there.
func (s *Server) isUsable(open *session) bool { return s.isCurrent(open) || s.follow(open) == nil }

// isCurrent reports whether a session's origin is up and is the primary of its stream. It also
// notes a publisher, because a new placement has none at first.
func (s *Server) isCurrent(open *session) bool {
	placement, origin, placed := s.config.Finder.Lookup(open.key.stream)
	if placement.Publishing && !open.published.Load() {
		open.published.Store(true)
	}
	return placed && origin.State != lb.Down && placement.Incarnation == open.Origin().Incarnation
}

// follow takes a session to the primary origin. Each copy cuts other segments, so all peers must
// read the same one: the placement decides, and not what this peer thinks of an origin's health.
func (s *Server) follow(open *session) (err error) {
	defer panics.Recover(func(reason error) { err = reason })
	open.following.Lock()
	defer open.following.Unlock()
	if open.lost != nil || s.isCurrent(open) {
		return open.lost
	}
	from := open.Origin()
	targets := open.Targets()
	open.left.Store(&hashedOrigin{from.ID, from.Incarnation, fingerprintOf(from)})
	if targets.Role(from.ID) != proxy.Leaving {
		open.lost = open.Recover(open.Context(), from, proxy.ErrOriginLost)
		return open.lost
	}
	for _, source := range open.sources.all() {
		s.startHandoff(source, from)
	}
	open.Joined(targets[len(targets)-1].Origin, nil)
	return nil
}

// outlasts reports whether a session goes on after an error. It does if it plays a stream that may
// be about to change origins.
func (s *Server) outlasts(open *session, err error) bool {
	return errors.Is(err, errSegmentLost) ||
		(isOutage(err) && (!s.isCurrent(open) || open.published.Load()))
}
