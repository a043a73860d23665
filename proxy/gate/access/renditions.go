package access

import (
	"net/netip"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/identify"
)

// LockedSourcesOf returns the streams that need a key or a signature to play, and of which s may be an open
// rendition. Only the names tell: transcoders call the renditions of room room_ld, room-720p or room/low.
func (v View) LockedSourcesOf(s lb.Stream) (sources []lb.Stream) {
	s = identify.Canonical(s)

	var anyNetwork netip.Prefix
	if own := v.demandOf(s, false, anyNetwork); own.credential || own.refused {
		return nil
	}

	path := s.App + "/" + s.Name
	for end, char := range path {
		if !strings.ContainsRune("_-/", char) {
			continue
		}

		slash := strings.LastIndexByte(path[:end], '/')
		if slash < 0 {
			continue
		}

		source := lb.Stream{VHost: s.VHost, App: path[:slash], Name: path[slash+1 : end]}
		if v.demandOf(source, false, anyNetwork).credential {
			sources = append(sources, source)
		}
	}

	return sources
}
