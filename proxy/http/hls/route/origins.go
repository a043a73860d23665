package route

import (
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
	"srsx/proxy/origin/kind"
)

// ProfileOf returns the profile of an origin, or of a peer of the cluster that stands for one.
func (s *Streams) ProfileOf(o lb.Origin) kind.Profile {
	if _, isOrigin := s.Finder.Origin(o.ID); !isOrigin {
		return kind.Profile{Dialect: kind.Dialect{Playlists: kind.Either}}
	}
	return s.VHosts.OriginProfile(o)
}

// FingerprintOf returns the name that hints have for an origin's incarnation.
func FingerprintOf(o lb.Origin) fingerprint.Full { return fingerprint.Of(o.ID, o.Incarnation) }

// FindOrigin returns the registered origin with a fingerprint.
func (s *Streams) FindOrigin(f fingerprint.Full) (lb.Origin, bool) {
	return s.origins.Find(f, s.Finder, time.Now())
}

// IsUp reports whether an incarnation of an origin is registered and not down.
func (s *Streams) IsUp(f fingerprint.Full) bool {
	o, found := s.FindOrigin(f)
	status, _ := s.Finder.Origin(o.ID)
	return found && status.State != lb.Down
}

// HostsOf returns the HTTP endpoints of an incarnation of an origin, if it is registered. Do not change them.
func (s *Streams) HostsOf(f fingerprint.Full) []string {
	origin, _ := s.FindOrigin(f)
	return origin.Endpoints.HTTP
}
