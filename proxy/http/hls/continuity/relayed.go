package continuity

import (
	"slices"
	"strings"
	"time"

	"srsx/proxy/http/hls/link"
	"srsx/proxy/origin/fingerprint"
)

// The parameters that a peer adds to each URI. An edge reads them in the playlists of its upstream.
const (
	hintParameter = link.HintParam + "=" // starts with a key id and the origin's fingerprint, in base64
	runParameter  = link.RunParam + "="  // only once the peer has changed the numbers
)

// isRelayed reports whether a peer has written the playlist.
func (v *view) isRelayed() bool { return strings.Contains(v.last().URI, hintParameter) }

func (s segment) isRenumbered() bool { return strings.Contains(s.URI, runParameter) }

// writer returns the part of a relayed segment's hint that names its origin.
func (s segment) writer() string {
	const size = (1 + len(fingerprint.Full{})) * 4 / 3

	_, hint, _ := strings.Cut(s.URI, hintParameter)
	return hint[:min(len(hint), size)]
}

// hasForgottenRun reports whether an upstream peer had changed the numbers of before, which may be nil, but
// lists w under those of the origin. It does so after a restart.
func (n *numbering) hasForgottenRun(before, w *window) bool {
	return before != nil && before.last().Run == n.Run && before.last().isRenumbered() && !w.last().isRenumbered()
}

// indexOf finds a relayed segment whatever its number is, or returns -1.
func (w *window) indexOf(want segment) int {
	return slices.IndexFunc(w.Segments, func(s segment) bool {
		return s.name() == want.name() && s.Range == want.Range && s.writer() == want.writer()
	})
}

// firstUnplayed returns the number of the first segment whose media before does not have. It counts from the
// newest segment of both, because an origin that was left went on writing during the overlap.
func (w *window) firstUnplayed(before *window) (next int, found bool) {
	const (
		maxSearched = 32 // segments; an overlap is far shorter
		rounding    = 200 * time.Millisecond
	)

	var played time.Duration
	for _, common := range slices.Backward(before.between(before.next()-maxSearched, before.next())) {
		played += common.Duration()
		at := w.indexOf(common)
		if at < 0 {
			continue
		}

		played -= w.Segments[at].Duration()
		for _, s := range w.Segments[at+1:] {
			if played < rounding || s.Marked { // a mark starts the next publisher's media
				return s.Sequence, true
			}
			played -= s.Duration()
		}
		return w.next(), true
	}
	return 0, false
}
