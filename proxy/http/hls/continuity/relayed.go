package continuity

import (
	"encoding/base64"
	"strings"

	"srsx/proxy"
)

// The parameters that a peer adds to each URI. An edge reads them in the playlists of its upstream.
const (
	hintParameter = "srsx="    // a key id of one byte, the origin's fingerprint and more, in base64
	runParameter  = "srsxrun=" // only once the peer has changed the numbers
)

// isRelayed reports whether a peer has written the playlist.
func (v *view) isRelayed() bool { return strings.Contains(v.last().URI, hintParameter) }

func (s segment) isRenumbered() bool { return strings.Contains(s.URI, runParameter) }

// writer returns the origin in the hint of a relayed segment, or the zero value.
func (s segment) writer() (origin proxy.Fingerprint) {
	_, hint, _ := strings.Cut(s.URI, hintParameter)
	head, _ := base64.RawURLEncoding.DecodeString(hint) // it stops at the next parameter
	if len(head) > len(origin) {
		copy(origin[:], head[1:])
	}
	return origin
}

// afterForgottenRun handles an upstream peer that had changed the numbers, has restarted, and now lists the
// same segments under those of the origin. It returns the number in w that follows before, which may be nil.
func (n *numbering) afterForgottenRun(before, w *window) (next int, found bool) {
	if before == nil || w.last().isRenumbered() {
		return 0, false
	}
	last := before.last()
	if last.Run != n.Run || !last.isRenumbered() {
		return 0, false
	}

	for _, s := range w.Segments {
		if s.name() == last.name() && s.Range == last.Range && s.writer() == last.writer() {
			return s.Sequence + 1, true
		}
	}
	return 0, false
}
