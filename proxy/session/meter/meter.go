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

	// Trend belongs to the goroutine that reads the meters.
	Trend Trend
}

// Trend is what the reader remembers of a viewer from one second to the next.
type Trend struct {
	Written       int64         // the session's bytes at the last reading
	Rate          float32       // bytes a second, smoothed
	Behind        time.Duration // at the last reading
	Packets, Lost uint32        // of the last reading's link
	Slow          uint8         // readings in a row in which the viewer did not keep up
	Starved       uint8         // readings in a row in which there was nothing to send
}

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

// MeasurePublisher starts to measure a publisher or a pull. A second call starts anew.
func (s *Session) MeasurePublisher(probe PublisherProbe) *Publisher {
	p := &Publisher{PublisherProbe: probe}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.publisher = p
	return p
}

// MeasureViewer starts to measure a viewer. nil stops it.
func (s *Session) MeasureViewer(probe ViewerProbe) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.viewer = probe
}

// Get returns what is measured. Either or both may be nil.
func (s *Session) Get() (*Publisher, ViewerProbe) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.publisher, s.viewer
}
