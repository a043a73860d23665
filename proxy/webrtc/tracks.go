package webrtc

import (
	"errors"
	"sync/atomic"

	"srsx/proxy/edge"
	"srsx/proxy/webrtc/fanout"
)

const (
	pauseTicks   = 4  // without media, after which the publisher may be a new one
	settleTicks  = 2  // for all of its tracks to arrive
	maxDoublings = 3  // of pauseTicks, for a publisher that only sends rarely
	startTicks   = 3  // for the first media of a connected session, if the stream had some before
	maxEmpty     = 20 // sessions in a row that are left for that reason; together they outlast an encoder's pause of 30 s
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
	empty     int // sessions since the last media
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

// tick returns the reason for a new offer, or nil. That is errTracksChanged if media has resumed after a pause without both
// audio and video, and [edge.ErrSilent] if a stream has not come back in this session.
// Viewers wait for a first publisher in one session, so on_play is asked once.
func (w *trackWatch) tick() error {
	arrived := w.arrived.Swap(0)
	if arrived == 0 {
		return w.tickInSilence()
	}

	w.hadMedia = true
	w.empty = 0
	if !w.started || w.silent < pauseTicks<<w.doublings {
		w.started = true
		w.silent = 0
		return nil
	}

	w.kinds |= arrived
	if w.kinds == bothKinds {
		w.silent = 0
		w.resumed = 0
		w.kinds = 0
		return nil
	}

	w.resumed++
	if w.resumed <= settleTicks {
		return nil
	}

	w.doublings = min(w.doublings+1, maxDoublings)

	return errTracksChanged
}

func (w *trackWatch) tickInSilence() error {
	w.silent++

	isOverdue := w.hadMedia && !w.started && w.silent >= startTicks
	if !isOverdue || w.empty == maxEmpty {
		return nil
	}

	w.empty++

	return edge.ErrSilent
}
