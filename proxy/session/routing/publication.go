package routing

import (
	"context"
	"time"

	"srsx/lb/jobs"
)

// publication is what a player has seen of its stream's placement. A player normally waits for media
// while the placement is published. The publication tells when the player must wait longer.
type publication struct {
	wasPublished bool // at some time in this session
	found        bool // the stream reached its origin without srsx
	// rendition is set for a found stream on an origin that is being emptied. If a transcoder makes
	// the stream, it ends there and starts again at the origin that its source moves to.
	rendition bool

	unpublishedAt time.Time // zero while the stream is published
	bytes         int64     // of the session at the last sample
	mediaAt       time.Time // the last sample after unpublishedAt that found new bytes
}

func (p publication) isPublished() bool { return p.wasPublished && p.unpublishedAt.IsZero() }

// observePublication updates a player's publication from the placement, and returns it.
func (s *session) observePublication() publication {
	s.mu.Lock()
	defer s.mu.Unlock()
	p, primary, _ := s.connector.Balancer().Lookup(s.Request.Stream)
	seen := &s.publication
	switch {
	case p.Publishing:
		*seen = publication{wasPublished: true, found: p.Found(), rendition: p.Found() && primary.Evacuating}
	case seen.isPublished():
		seen.unpublishedAt = time.Now()
		seen.bytes = s.Bytes()
	}
	return *seen
}

// sampleMedia notes whether a player still gets media although its stream is unpublished.
func (s *session) sampleMedia(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	seen := &s.publication
	if !seen.unpublishedAt.IsZero() && seen.bytes != s.Bytes() {
		seen.bytes = s.Bytes()
		seen.mediaAt = now
	}
}

// mayReturn reports whether an unpublished stream is likely to come back. waited is the time for
// which the player has had no media.
//
// The peer of a lost publisher keeps the stream published for the grace, but only while that peer is
// a member. After it has gone, the leader unpublishes the stream in its own time: seconds after the
// last media if the peer has exited, or before it if the peer has left and still serves its clients.
// So only an unpublish that comes with the last media cuts the grace short.
func (p publication) mayReturn(waited, grace time.Duration, config *Config) bool {
	if p.rendition {
		return time.Since(p.unpublishedAt) < config.maxMediaWait(grace)
	}
	if p.found || p.unpublishedAt.IsZero() {
		return false
	}
	if p.mediaAt.Sub(p.unpublishedAt) > unpublishDelay {
		return max(waited, time.Since(p.mediaAt)) < grace
	}
	publishedWithoutMedia := waited - time.Since(p.unpublishedAt)
	return publishedWithoutMedia > unpublishDelay && waited < grace
}

// streamMayReturn reports whether the origin closed a player because a stream has ended that is
// likely to come back. Discovery takes seconds to see a rendition end. If it is still there when ctx
// ends, the origin has kicked the player.
func (s *session) streamMayReturn(ctx context.Context) bool {
	if s.Request.Publish || s.Bytes() == 0 {
		return false
	}
	seen := s.observePublication()
	for seen.rendition && seen.isPublished() {
		jobs.Sleep(ctx, publisherPoll)
		if ctx.Err() != nil {
			return false
		}
		seen = s.observePublication()
		if seen.found && s.Targets() == nil { // it is at the next origin already
			return true
		}
	}
	return seen.mayReturn(0, s.grace(), &s.connector.config)
}
