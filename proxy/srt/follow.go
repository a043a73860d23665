package srt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/splice"
	"srsx/proxy/session/failover"
	"srsx/proxy/session/follow"
	"srsx/proxy/srt/wire"
)

// A flow is the [follow.Protocol] of its session, and each leg a [follow.Conn]. A leg relays from
// its handshake on; repair.go says when it is ready.

// startFollowing lets an established flow change origins.
func (f *flow) startFollowing() {
	f.mu.Lock()
	defer f.mu.Unlock()
	first := f.first
	f.first = nil
	if f.closed {
		return
	}
	config := failover.Config{Publish: f.request.Publish, MinOverlap: f.server.config.Overlap + f.latency(), StallLimit: follow.StallLimit}
	f.follower = follow.Start(f.session, config, f, first)
	first.upstream = new(f.follower.First())
	first.reportFailure()
}

// Open implements [follow.Protocol].
func (f *flow) Open(ctx context.Context, origin lb.Origin, u follow.Upstream) (follow.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, f.server.config.HandshakeTimeout)
	defer cancel()
	l, err := f.dialOrigin(ctx, origin, &u)
	f.doubtsPassphrase.Store(!f.request.Publish && f.mayLackPassphrase(err))
	switch {
	case f.mayBeEarly(err):
		return nil, fmt.Errorf("%w: %w", err, lb.ErrNotFound)
	case f.request.Publish && f.mayLackPassphrase(err):
		return nil, fmt.Errorf("%w: %w", lb.ErrPassphrase, err)
	case err != nil:
		return nil, err
	default:
		return l, nil
	}
}

// End implements [follow.Protocol].
func (f *flow) End(err error) {
	if late, ok := errors.AsType[lateRefusalError](err); ok {
		err = late.error // the session has published, so the hooks must hear of its end
	}
	if f.request.Publish && errors.Is(err, errOriginEnded) {
		err = fmt.Errorf("%w: %w", proxy.ErrOriginEnded, err)
	}
	if f.doubtsPassphrase.Load() {
		err = fmt.Errorf("%w; the origin has another SRT passphrase, or no publisher", err)
	}
	f.end(err)
}

// KeepWaiting implements [follow.Waiter]. SRT cannot announce the end of a stream, so a player stays
// for as long as its origin keeps it.
func (*flow) KeepWaiting() bool { return true }

// Switch implements [follow.Conn]. The client hears the first leg, so closing the old one switches.
func (l *leg) Switch() {
	l.flow.mu.Lock()
	defer l.flow.mu.Unlock()

	l.prepared = false
}

// Close implements [follow.Conn].
func (l *leg) Close() { l.close(nil) }

// noteKeyFrames tells the follower of a publisher's key frames while an overlap lasts. A stream
// without pictures can be left anywhere. Encryption hides the key frames, so the overlap then lasts as
// long as it may. f.mu is held.
func (f *flow) noteKeyFrames(payload []byte) {
	const pictureTimeout = time.Second // no longer than the follower ignores key frames
	if len(f.legs) < 2 || f.hello.Encrypted() || f.legs[0].upstream == nil || !f.legs[0].upstream.WatchesMedia() {
		return
	}
	hasPicture, hasKeyFrame := splice.PicturesIn(payload)
	if hasPicture {
		f.lastPicture = time.Now()
	}
	if hasKeyFrame || time.Since(f.lastPicture) > pictureTimeout {
		for _, l := range f.legs {
			l.upstream.KeyFrame()
		}
	}
}

// checkVideoPID ends a player that would not find the pictures of a further origin, so that it
// reconnects. MediaMTX numbers the tracks of a WebRTC encoder as they arrive. f.mu is held.
func (l *leg) checkVideoPID(p []byte) {
	const maxSearched = 4096 // packets: seconds of media, while tables repeat several times a second
	f := l.flow
	if l.searched == maxSearched || !f.request.Movable || wire.IsControl(p) || wire.IsEncrypted(p) {
		return
	}
	l.searched++
	pid := l.video.Find(p[wire.HeaderSize:])
	if pid == 0 {
		return
	}
	l.searched = maxSearched
	f.videoPID = cmp.Or(f.videoPID, pid)
	if pid != f.videoPID {
		go f.End(errOtherTracks)
	}
}

// lateRefusalError is how SRS refuses a publisher: it accepts the handshake, and then closes.
type lateRefusalError struct{ error }

func (e lateRefusalError) Unwrap() []error { return []error{e.error, proxy.ErrRefused} }

// reportFailure tells the follower if the leg has failed. flow.mu is held.
func (l *leg) reportFailure() {
	isNew := l.later && time.Since(l.established) < l.flow.server.config.JoinTime
	switch err := l.err; {
	case err == nil:
	case errors.Is(err, errOriginEnded) && isNew && l.flow.request.Publish:
		l.upstream.Ended(lateRefusalError{err})
	default:
		l.upstream.Ended(err)
	}
}
