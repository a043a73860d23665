// Package edge fans one stream out to many viewers: one writer, a group of
// pictures kept for those who come late, and no viewer that can hold up
// another.
package edge

import (
	"errors"
	"sync"
	"time"
)

// ErrBusy means that a stream has a publisher already.
var ErrBusy = errors.New("stream is already being published")

// Message is one FLV tag or RTMP media message. Data is shared by all viewers
// and never changed.
type Message struct {
	Type      uint8  // 8 audio, 9 video, 18 data
	Timestamp uint32 // ms
	Data      []byte
}

// The bounds of a stream and of each viewer.
const (
	maxGroup = 16 << 20        // bytes kept for late viewers
	maxQueue = 4 << 20         // bytes that a viewer may lag
	maxLag   = 8 * time.Second // that a viewer may lag
	maxSkips = 3               // groups lost in a row before a viewer is cut
)

// Hub is a set of streams by name. It is safe for concurrent use.
type Hub struct {
	merge time.Duration
	loops *loopGroup

	mu      sync.Mutex
	streams map[string]*stream // guarded by mu
}

// New returns an empty hub. Viewers get in one go what has come in the time of merge, which
// costs much less than a write for each message. With 0 they get it as it comes.
func New(merge time.Duration) *Hub {
	return &Hub{merge: merge, loops: newLoopGroup(), streams: make(map[string]*stream)}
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

// take returns a stream, made now if need be. The caller holds h.mu.
func (h *Hub) take(name string) *stream {
	s := h.streams[name]
	if s == nil {
		s = newStream(h, name)
		h.streams[name] = s
	}
	return s
}

// Publish starts publishing a stream, unless that is [ErrBusy]. Close ends it.
func (h *Hub) Publish(name string) (*Publisher, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.take(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher != nil {
		return nil, ErrBusy
	}
	s.publisher = &Publisher{stream: s}
	return s.publisher, nil
}

// Play subscribes to a stream, whether or not it is published yet. Close ends
// it.
func (h *Hub) Play(name string) *Viewer {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.take(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.seal() // so that it is no later than it has to be
	v := &Viewer{stream: s, place: cursor{at: s.bounds().entry(), waiting: true}, ready: make(chan struct{}, 1)}
	s.viewers++
	s.listeners[v] = struct{}{}
	return v
}

// release forgets a stream that nobody uses.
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

// Write hands a message to every viewer and returns at once. It takes m.Data.
func (p *Publisher) Write(m Message) {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.publisher == p {
		s.add(m)
	}
}

// Close ends the stream: viewers get what is on its way to them and then io.EOF.
// Who plays it from now on waits for the next publisher.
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

// Buffered returns how many bytes are kept for viewers who come late.
func (p *Publisher) Buffered() int64 {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.group == nil {
		return 0
	}
	return s.latest.ends - s.group.ends
}
