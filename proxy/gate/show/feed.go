package show

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"srsx/lb"
)

// The log does not say whether a stream has lost its publisher because that has stopped, or because its peer has died.
// So that peer keeps a further row, "TIME SESSION IN-DOUBT ENCODER SHOW". It sets the session to 0 when it closes the
// connection to the origin.

const (
	feedSuffix = "/feed"
	noEncoder  = "-"

	// orphanTime is how long an origin may keep the connection of an encoder that has gone. SRS takes 30 s for WebRTC.
	orphanTime = 40 * time.Second
	// findTime is how long the leader needs to find such a connection by the origin's API, and to tell the others.
	findTime = 4 * time.Second
	// busyTime is how long SRS may take the media of an SRT encoder, before it refuses that because it has another.
	busyTime = 500 * time.Millisecond
	// startTime is the most time from the start of a show until the origin has accepted or refused its encoder.
	startTime = 15 * time.Second
)

// feed is that row.
type feed struct {
	key       string
	since     int64 // Unix milliseconds
	session   uint64
	isInDoubt bool   // the origin may have missed its end
	encoder   string // see [Register.Begin]
	show      ID     // the origins have no show from before this one; may be empty
}

func (r *Register) feedOf(stream lb.Stream) feed {
	f := feed{key: keyOf(stream) + feedSuffix}
	if value := r.get(f.key); value != "" {
		_, _ = fmt.Sscan(value, &f.since, &f.session, &f.isInDoubt, &f.encoder, &f.show) // only next writes it
	}

	return f
}

func (f feed) next(session uint64, isInDoubt bool, show ID) row {
	since := max(time.Now().UnixMilli(), f.since+1) // another peer's clock may be ahead

	return row{Key: f.key, Value: fmt.Sprintf("%d %d %t %s %s", since, session, isInDoubt, cmp.Or(f.encoder, noEncoder), show)}
}

func (f feed) age() time.Duration { return time.Since(time.UnixMilli(f.since)) }

// isUnchecked reports whether the origin may have missed the end, and the leader would not know yet.
func (f feed) isUnchecked() bool { return f.isInDoubt && f.age() < findTime }

// isLongClosed reports whether each origin has dropped the last encoder, if there was one.
func (f feed) isLongClosed() bool { return f.session == 0 && f.age() > orphanTime }

// OpenFeed notes that a session, which started at some time, sends the media of a show. Call it for as long as that lasts.
// It does not block.
func (r *Register) OpenFeed(ctx context.Context, stream lb.Stream, session uint64, started time.Time) {
	latest := r.Latest(stream).ID
	if latest == "" {
		return
	}

	r.renew(ctx, latest.key())

	f := r.feedOf(stream)
	accepted := f.show
	if time.Since(started) >= busyTime || f.isLongClosed() {
		accepted = latest
	}

	switch isGuarded := r.IsGuarded(stream); {
	case isGuarded && (f.session != session || f.show != accepted):
		f.encoder = r.stateOf(keyOf(stream)).encoder
		r.setLater(ctx, f.next(session, false, accepted))
	case !isGuarded && f.show != accepted: // a free show after a private one; its own orphan does no harm
		r.setLater(ctx, f.next(0, false, accepted))
	}
}

// CloseFeed notes that a session has left its origin, also if it was too short for OpenFeed. isInDoubt means that the
// origin may not hear of that, as by UDP. It does not block.
func (r *Register) CloseFeed(ctx context.Context, stream lb.Stream, session uint64, isInDoubt bool) {
	isGuarded := r.IsGuarded(stream)
	if !isGuarded && !r.HasShows() {
		return
	}

	f := r.feedOf(stream)
	isUnnoted := isGuarded && f.session == 0 && r.store.Tables().Len() < maxRows
	if f.session != session && !isUnnoted {
		return
	}

	if f.isLongClosed() {
		f.show = r.Latest(stream).ID
	}

	r.setLater(ctx, f.next(0, isInDoubt || f.isUnchecked(), f.show))
}

// MayLinger reports whether an origin may still have a guarded show that is over. After [Register.Close] or the start of
// the next show, that lasts until the origin accepts that show's media, or has surely dropped the last encoder.
func (r *Register) MayLinger(stream lb.Stream, isPublished bool) bool {
	if !r.HasShows() {
		return false
	}

	f := r.feedOf(stream)
	latest := r.Latest(stream)
	hasFedLatest := f.show != "" && f.show == latest.ID

	switch {
	case f.isUnchecked():
		return true
	case r.IsClosed(stream):
		return r.HadEncoderLately(stream) && (!f.isLongClosed() || !hasFedLatest)
	case isPublished && time.Since(latest.Began) > startTime: // the log may fail to take a feed
		return false
	default:
		return !f.isLongClosed() && !hasFedLatest && time.Since(latest.Began) < orphanTime
	}
}

// HasOpenFeed reports whether no peer has seen the end of a stream's last feed.
func (r *Register) HasOpenFeed(stream lb.Stream) bool {
	return r.HasShows() && r.feedOf(stream).session != 0
}

// FeedEnd returns when the feed of the latest show was closed, or zero if no peer has seen that since it last went on air.
func (r *Register) FeedEnd(stream lb.Stream) time.Time {
	f := r.feedOf(stream)
	if f.session != 0 || f.since < r.stateOf(keyOf(stream)).since {
		return time.Time{}
	}

	return time.UnixMilli(f.since)
}

// LastFed returns the last show whose media an origin has taken, or else the latest. It may be empty.
func (r *Register) LastFed(stream lb.Stream) ID {
	if !r.HasShows() {
		return ""
	}

	return cmp.Or(r.feedOf(stream).show, r.Latest(stream).ID)
}

// LastEncoder returns the last encoder that has sent media, as [Register.Begin] got it, or "".
func (r *Register) LastEncoder(stream lb.Stream) string {
	if !r.HasShows() {
		return ""
	}

	if encoder := r.feedOf(stream).encoder; encoder != noEncoder {
		return encoder
	}

	return ""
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
