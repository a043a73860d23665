package show

import (
	"cmp"
	"context"
	"time"

	"srsx/lb"
)

// orphanTime is how long an origin may keep the connection of an encoder whose peer has died. SRS takes 30 s for WebRTC.
const orphanTime = 40 * time.Second

// Claim makes an encoder the owner of a guarded stream's show, unless that has one. Call it only when the encoder is known
// to be admitted: a client with a wrong password must not keep the right one out. An empty encoder stands for the one that
// has begun the show. Claim does not block.
func (r *Register) Claim(ctx context.Context, stream lb.Stream, encoder string) {
	if !r.IsGuarded(stream) {
		return
	}

	s := r.stateOf(keyOf(stream))
	encoder = cmp.Or(encoder, s.encoder)
	if s.isOwned || s.phase == closed || encoder == "" || r.store.Tables().Len() >= maxRows {
		return
	}

	s.isOwned = true
	r.setLater(ctx, s.next(onAir, encoder, time.Now()))
}

// HasOtherOwner reports whether another encoder has claimed the latest show of a guarded stream.
func (r *Register) HasOtherOwner(stream lb.Stream, encoder string) bool {
	if !r.HasShows() {
		return false
	}

	s := r.stateOf(keyOf(stream))

	return s.isOwned && s.encoder != encoder && r.guard.IsGuarded(stream)
}

// WasInterrupted reports whether this process has just started, and the one before has not seen the end of a stream's show.
func (r *Register) WasInterrupted(stream lb.Stream) bool {
	if r == nil || time.Since(r.started) > orphanTime || !r.HasShows() {
		return false
	}

	s := r.stateOf(keyOf(stream))

	return s.phase == onAir && s.since < r.started.UnixMilli()
}

// HadEncoderLately reports whether the encoder of a show has come or gone so recently that an origin may still list it.
func (r *Register) HadEncoderLately(stream lb.Stream) bool {
	if !r.HasShows() {
		return false
	}

	s := r.stateOf(keyOf(stream))

	return s.phase != "" && s.age() < orphanTime
}
