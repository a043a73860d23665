package webrtc

import (
	"errors"
	"sync/atomic"

	"srsx/proxy/webrtc/fanout"
)

const (
	pauseTicks   = 4 // without media, after which the publisher may be a new one
	settleTicks  = 2 // for all of its tracks to arrive
	maxDoublings = 3 // of pauseTicks, for a publisher that only sends rarely
	startTicks   = 3 // for the first media of a connected session, if the stream had some before
	bothKinds    = 1<<fanout.Audio | 1<<fanout.Video
)

var errTracksChanged = errors.New("publisher may have come back with other tracks")

// trackWatch decides when a pull must send a new offer. SRS keeps a player's session while publishers
// come and go, with the tracks of the first, and later viewers need those of the current one. And if a publisher
// arrives during a player's handshake, SRS may never send that player anything.
type trackWatch struct {
	arrived atomic.Uint32 // a bit for each kind since the last tick

	// Used by tick only.
	hadMedia  bool   // in any session
	started   bool   // this session had media
	silent    int    // ticks
	resumed   int    // ticks with media since a pause
	kinds     uint32 // since that pause
	doublings int
}

func (w *trackWatch) note(k fanout.Kind) {
	if w.arrived.Load()&(1<<k) == 0 {
		w.arrived.Or(1 << k)
	}
}

// begin forgets the previous upstream session.
func (w *trackWatch) begin() {
	w.arrived.Store(0)
	w.started = false
	w.silent = 0
	w.resumed = 0
	w.kinds = 0
}

// tick reports whether media has resumed after a pause without both audio and video, or if a stream
// has not come back in this session. Viewers wait for a first publisher in one session, so on_play is asked once.
func (w *trackWatch) tick() bool {
	arrived := w.arrived.Swap(0)
	if arrived == 0 {
		w.silent++
		return w.hadMedia && !w.started && w.silent >= startTicks
	}

	w.hadMedia = true
	if !w.started || w.silent < pauseTicks<<w.doublings {
		w.started = true
		w.silent = 0
		return false
	}
	w.kinds |= arrived
	if w.kinds == bothKinds {
		w.silent = 0
		w.resumed = 0
		w.kinds = 0
		return false
	}
	w.resumed++
	if w.resumed <= settleTicks {
		return false
	}
	w.doublings = min(w.doublings+1, maxDoublings)
	return true
}
