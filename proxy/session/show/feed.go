package show

import (
	"context"
	"fmt"
	"time"

	"srsx/lb"
)

// The log does not say whether a stream has lost its publisher because that has stopped, or because its peer has died.
// So that peer keeps a further row, "TIME SESSION". It sets the session to 0 when it closes the connection to the origin.

const (
	feedSuffix = "/feed"

	// orphanTime is how long an origin may keep the connection of a dead peer. SRS takes 30 s for WebRTC.
	orphanTime = 40 * time.Second
)

// feed is that row.
type feed struct {
	key     string
	since   int64 // Unix milliseconds
	session uint64
}

func (r *Register) feedOf(stream lb.Stream) feed {
	f := feed{key: keyOf(stream) + feedSuffix}
	if value := r.get(f.key); value != "" {
		_, _ = fmt.Sscan(value, &f.since, &f.session) // only next writes it
	}

	return f
}

func (f feed) next(session uint64) row {
	since := max(time.Now().UnixMilli(), f.since+1) // another peer's clock may be ahead

	return row{Key: f.key, Value: fmt.Sprintf("%d %d", since, session)}
}

// OpenFeed notes that a session sends the media of a guarded show. Call it for as long as that lasts. It does not block.
func (r *Register) OpenFeed(ctx context.Context, stream lb.Stream, session uint64) {
	if r.Latest(stream).ID == "" || !r.IsGuarded(stream) {
		return
	}

	if f := r.feedOf(stream); f.session != session {
		r.setLater(ctx, f.next(session))
	}
}

// CloseFeed notes that a session has left its origin. It does not block.
func (r *Register) CloseFeed(ctx context.Context, stream lb.Stream, session uint64) {
	if !r.HasShows() {
		return
	}

	if f := r.feedOf(stream); f.session == session {
		r.setLater(ctx, f.next(0))
	}
}

// HasOpenFeed reports whether no peer has seen the end of a stream's last feed.
func (r *Register) HasOpenFeed(stream lb.Stream) bool {
	return r.HasShows() && r.feedOf(stream).session != 0
}

// HadEncoderLately reports whether the encoder of a show may have gone so recently that an origin still lists it.
// A peer that has just started cannot tell when.
func (r *Register) HadEncoderLately(stream lb.Stream) bool {
	if !r.HasShows() {
		return false
	}

	s := r.stateOf(keyOf(stream))
	mayHaveMissedEnd := time.Since(r.started) < orphanTime && r.HasOpenFeed(stream)

	return mayHaveMissedEnd || (s.phase != "" && s.age() < orphanTime)
}
