// Package meter is where protocols report how media flows. Package quality reads the meters once a
// second, and judges the streams.
//
// A protocol gets its [Session] from proxy.Session. It does as little as it can for each frame: a
// publisher calls [Publisher.Frame], and a viewer calls nothing. All else is fetched from the protocol's
// probe when it is needed.
package meter

import (
	"sync"
	"time"

	"srsx/proxy/media/describe"
)

// Session holds the meter of one session. The zero value measures nothing. It is safe for concurrent use.
type Session struct {
	mu        sync.Mutex // guards what follows
	publisher *Publisher
	viewer    ViewerProbe

	// Trend belongs to the reader of the meters, whose lock guards it.
	Trend Trend
}

// Trend is what the reader remembers of a viewer from one second to the next.
type Trend struct {
	// At the last reading.
	Written       int64  // bytes
	ReadAt        uint32 // ms
	Packets, Lost uint32
	Backlog       int32 // bytes

	Lag, LeastLag float32 // seconds of media that wait for it: now, and at its best
	Slip          float32 // the seconds of media that it misses in a second, smoothed
	Rate          float32 // bytes a second, smoothed
	Loss          float32 // share of packets, smoothed

	Readings uint8 // 0, 1, or 2 for more
	Score    uint8 // rises with each bad reading, and falls with each good one
	IsBehind bool
	Supply   Supply
}

// Supply says whether a viewer got media between two readings.
type Supply uint8

// The states of a viewer's supply.
const (
	Resting Supply = iota // it asked for none, could take none, or has not been read yet
	Fed
	Waiting
)

// PublisherProbe is a protocol's view of a session that brings media in: a publisher, or an edge's pull.
// Its methods are called without any lock, on any goroutine, and also just after the session's end.
// They may take the protocol's locks, but must not wait for the network.
type PublisherProbe interface {
	// Links is called once a second. A pull has only an encoder's link, which is that to its upstream.
	Links() (encoder, origin Link)
	// Media is called when someone asks. The caller keeps the result.
	Media() describe.Media
}

// ViewerProbe is a protocol's view of a viewer. It is called like a [PublisherProbe].
type ViewerProbe interface {
	// ViewerLink is called at most once a second, and when someone asks. The reader turns Link.Backlog into
	// time. A protocol that knows how much media is still to be sent or fetched returns it as behind, and
	// otherwise 0.
	ViewerLink() (link Link, behind time.Duration)
}

// MeasurePublisher starts to measure a publisher or a pull with an unused p. A second call replaces the meter.
// Make p a field of the protocol's own state: apart from that, it costs each frame a cache miss.
func (s *Session) MeasurePublisher(p *Publisher, probe PublisherProbe) {
	p.PublisherProbe = probe
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publisher = p
}

// MeasureViewer starts to measure a viewer. nil stops it.
func (s *Session) MeasureViewer(probe ViewerProbe) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.viewer = probe
}

// AtRest is the probe of a viewer that itself holds back its media, as before RTSP's PLAY.
type AtRest struct{}

// ViewerLink implements [ViewerProbe].
func (AtRest) ViewerLink() (Link, time.Duration) { return Link{Resting: true}, 0 }

// IsResting reports whether the probe is [AtRest]. Unlike a reading, that is known before the viewer's first byte.
func (s *Session) IsResting() bool {
	_, viewer := s.Get()
	_, isAtRest := viewer.(AtRest)

	return isAtRest
}

// Get returns what is measured. Either or both may be nil.
func (s *Session) Get() (*Publisher, ViewerProbe) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.publisher, s.viewer
}

// SetHungUp notes whether the last that a publisher has sent is a goodbye which the peer cannot verify,
// such as a DTLS alert. Its origin has then probably ended the stream.
func (s *Session) SetHungUp(hasHungUp bool) {
	if p, _ := s.Get(); p != nil {
		p.hasHungUp.Store(hasHungUp)
	}
}

// HasHungUp returns what [Session.SetHungUp] has noted. It is false until a publisher is measured.
func (s *Session) HasHungUp() bool {
	p, _ := s.Get()
	return p != nil && p.hasHungUp.Load()
}
