package edge

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
)

// Tracks is a set of media types.
type Tracks = flv.Tracks

// Media types.
const (
	Video = flv.Video
	Audio = flv.Audio
)

// run is what one encoder has sent so far. It ignores MPEG-TS, whose tables list the tracks.
type run struct {
	started time.Time     // of the first message other than metadata
	tracks  Tracks        // with recent frames
	current Tracks        // of the last frame
	since   uint32        // timestamp from which that track has run alone
	alone   time.Duration // on its own clock, which may differ from the other track's
	change  headerChange

	picture, sound Message // the last frames of the default tracks
}

func (r *run) keepSample(m Message, tr splice.Track) {
	switch tr {
	case splice.Track{Type: splice.Video}:
		r.picture = m
	case splice.Track{Type: splice.Audio}:
		r.sound = m
	}
}

func (r *run) hasFrames() bool { return r.tracks != 0 }

// add records a frame. It returns the message type of a track that has just stopped, or 0.
func (r *run) add(m Message) (stopped uint8) {
	if track := flv.TracksOf(m.Type); track != r.current {
		r.current = track
		r.since = m.Timestamp
	}
	r.alone = millis(m.Timestamp - r.since)
	r.change = headerChange{}
	switch {
	case r.tracks != Audio|Video:
	case r.current == Audio && r.alone > videoTimeout:
		stopped = splice.Video
	case r.current == Video && r.alone > audioTimeout:
		stopped = splice.Audio
	}
	r.tracks = (r.tracks | r.current) &^ flv.TracksOf(stopped)
	return stopped
}

// millis converts a difference of timestamps, which may be negative.
func millis(difference uint32) time.Duration {
	return time.Duration(int32(difference)) * time.Millisecond
}

// tracks returns the stream's tracks, or 0 and the time after which to ask again. As at SRS, frames
// decide: some cameras announce sound and never send any. With trustsHeader, video need not have a frame yet.
func (s *stream) tracks(trustsHeader bool) (tracks Tracks, wait time.Duration) { //nolint:revive // it changes one of the waits
	s.mu.Lock()
	defer s.mu.Unlock()
	announced := s.announced()
	wait = trackWait
	if announced&^s.run.tracks != 0 {
		wait = announcedTrackWait
	}
	if s.awaitsFirstPicture() {
		if trustsHeader {
			return Audio | Video, 0
		}
		wait = videoTimeout
	}

	switch age := time.Since(s.run.started); {
	case s.latest.last || s.run.tracks == Audio|Video:
	case s.run.started.IsZero():
		return 0, time.Hour // the first message wakes the viewer
	case max(age, s.run.alone) < wait:
		return 0, wait - age
	}
	return cmp.Or(s.run.tracks, announced, Audio|Video), 0
}

// awaitsFirstPicture reports whether sound flows, while the video has only its header. An origin without a GOP
// cache, such as MediaMTX, starts the pictures at the next key frame.
func (s *stream) awaitsFirstPicture() bool {
	return s.run.tracks == Audio && slices.ContainsFunc(s.headers, func(h trackHeader) bool { return h.track.Type == splice.Video })
}

// announced returns the tracks that the headers and the metadata name.
func (s *stream) announced() (tracks Tracks) {
	for _, h := range s.headers {
		tracks |= flv.TracksOf(h.track.Type)
	}
	if bytes.Contains(s.metadata(), []byte("audiocodecid")) {
		tracks |= Audio
	}
	if bytes.Contains(s.metadata(), []byte("videocodecid")) {
		tracks |= Video
	}
	return tracks
}

// Tracks waits until the stream's tracks are known: at most a second after its first media, or ten
// if the video has only its header. It fails with the cause of ctx.
func (v *Viewer) Tracks(ctx context.Context) (Tracks, error) { return v.awaitTracks(ctx, false) }

func (v *Viewer) awaitTracks(ctx context.Context, trustsHeader bool) (Tracks, error) {
	for {
		tracks, wait := v.stream.tracks(trustsHeader)
		if tracks != 0 {
			return tracks, nil
		}
		select {
		case <-ctx.Done():
			return 0, context.Cause(ctx)
		case <-v.ready:
		case <-time.After(wait):
		}
	}
}
