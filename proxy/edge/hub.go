// Package edge fetches a stream once and fans it out to many viewers. [Pulls] manages the upstream
// sessions. [Hub] caches the last group of pictures and writes to viewers, so that a slow one never
// delays another. [Edge] combines the two.
package edge

import (
	"errors"
	"sync"
	"time"

	"srsx/proxy/media/splice"
)

// ErrBusy means that a stream has a publisher already.
var ErrBusy = errors.New("stream is already being published")

// Message is one FLV tag or RTMP media message. Data is shared and must not change.
type Message = splice.Message

const (
	maxGroup    = 16 << 20 // bytes cached for late viewers: 5 s at 25 Mbit/s
	maxLagBytes = maxGroup // caps [Hub.MaxLag]
	maxSkips    = 3        // skips in a row before a viewer is disconnected
)

// Hub is a set of streams by name. It is safe for concurrent use.
type Hub struct {
	// MaxLag is how far a viewer may fall behind before it skips; default 8 s. Set it before any use.
	MaxLag time.Duration

	merge time.Duration
	loops *loopGroup

	mu      sync.Mutex
	streams map[string]*stream // guarded by mu
}

// NewHub returns an empty hub. It batches messages for the merge window, which costs much less than a
// write for each. With 0 it writes them at once.
func NewHub(merge time.Duration) *Hub {
	return &Hub{MaxLag: defaultMaxLag, merge: merge, loops: newLoopGroup(), streams: make(map[string]*stream)}
}

// Published reports whether a stream has a publisher.
func (h *Hub) Published(name string) bool {
	h.mu.Lock()
	s := h.streams[name]
	h.mu.Unlock()
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.publisher != nil
}

// streamOf finds or creates a stream. The caller holds h.mu.
func (h *Hub) streamOf(name string) *stream {
	s := h.streams[name]
	if s == nil {
		s = newStream(h, name)
		h.streams[name] = s
	}
	return s
}

// Publish starts publishing a stream, or returns [ErrBusy].
func (h *Hub) Publish(name string) (*Publisher, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.streamOf(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher != nil {
		return nil, ErrBusy
	}
	s.publisher = &Publisher{stream: s}
	return s.publisher, nil
}

// Play subscribes to a stream, which need not be published yet.
func (h *Hub) Play(name string) *Viewer {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.streamOf(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	v := &Viewer{stream: s, pos: s.newCursor(), ready: make(chan struct{}, 1)}
	s.viewers++
	s.listeners[v] = struct{}{}
	return v
}

// release deletes a stream if it is unused.
func (h *Hub) release(s *stream) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher == nil && s.viewers == 0 && h.streams[s.name] == s {
		delete(h.streams, s.name)
	}
}

// Publisher writes one stream. Not safe for concurrent use.
type Publisher struct{ stream *stream }

// Write publishes a message without blocking. It takes ownership of m.Data.
func (p *Publisher) Write(m Message) {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher == p {
		s.add(m)
	}
}

// Close ends the stream. Its viewers get the remaining messages, then io.EOF.
func (p *Publisher) Close() {
	s := p.stream
	s.hub.mu.Lock()
	defer s.hub.mu.Unlock()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher == p {
		s.publisher = nil
		s.end()
		delete(s.hub.streams, s.name)
	}
}

// Buffered returns the size of the cached group of pictures.
func (p *Publisher) Buffered() int64 {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group == nil {
		return 0
	}
	return s.latest.payload - s.group.payload
}
