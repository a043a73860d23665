package origintest

import (
	"slices"
	"strings"
	"sync"

	"srsx/test/kit/mediatest"
)

// hub hands the tags of publishers to players. A player may come first.
type hub struct {
	noGOPCache bool

	mu      sync.Mutex
	streams map[string]*stream // guarded by mu
	files   map[string]*stream // guarded by mu; by app/name of the HLS files, without extension
	viewers map[string]bool    // guarded by mu; the hls_ctx given out
}

// stream is one published or awaited name. All fields are guarded by hub.mu.
type stream struct {
	listed    streamName // as the first of the present clients has spelled it
	publisher bool
	ended     chan struct{}   // closed at the next unpublish
	head      []mediatest.Tag // metadata and sequence headers
	group     []mediatest.Tag // since the last keyframe, as SRS's GOP cache
	players   map[chan mediatest.Tag]struct{}
}

// playerQueue is how many tags a player may lag; one that lags more is ended.
const playerQueue = 4096

// join returns the stream for a new client. The first client of a stream names its files.
func (h *hub) join(n streamName) *stream {
	if h.streams == nil {
		h.streams = make(map[string]*stream)
		h.files = make(map[string]*stream)
	}
	s := h.streams[n.key]
	if s == nil {
		s = &stream{ended: make(chan struct{}), players: make(map[chan mediatest.Tag]struct{})}
		h.streams[n.key] = s
		h.files[n.app+"/"+n.name] = s
	}
	if s.idle() {
		s.listed = n
	}
	return s
}

func (s *stream) idle() bool { return !s.publisher && len(s.players) == 0 }

// publish reserves a stream, or reports that it is taken.
func (h *hub) publish(n streamName) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.join(n)
	if s.publisher {
		return false
	}
	s.publisher = true
	return true
}

// endOf returns a channel that the next unpublish of a stream closes. It is nil for an unknown stream.
func (h *hub) endOf(key string) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()

	if s := h.streams[key]; s != nil {
		return s.ended
	}

	return nil
}

func (h *hub) unpublish(key string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if s := h.streams[key]; s != nil && s.publisher {
		close(s.ended)
		s.ended = make(chan struct{})
		s.publisher = false
		s.head = nil
		s.group = nil
	}
}

func (h *hub) send(key string, t mediatest.Tag) {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.streams[key]
	if s == nil || !s.publisher {
		return
	}
	switch {
	case t.Type == mediatest.TypeData || t.Header():
		s.head = append(s.head, t)
	case h.noGOPCache:
	case t.Keyframe():
		s.group = append(s.group[:0:0], t)
	default:
		s.group = append(s.group, t)
	}
	for p := range s.players {
		select {
		case p <- t:
		default:
			delete(s.players, p)
			close(p)
		}
	}
}

// subscription is one player's view of a stream.
type subscription struct {
	tags   <-chan mediatest.Tag
	cached []mediatest.Tag // the first of tags
	ended  <-chan struct{} // closed at the next unpublish
	leave  func()          // must be called
}

func (h *hub) play(n streamName) subscription {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.join(n)
	cached := slices.Concat(s.head, s.group)
	p := make(chan mediatest.Tag, playerQueue)
	for _, t := range cached[:min(len(cached), playerQueue)] {
		p <- t
	}
	s.players[p] = struct{}{}
	leave := func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(s.players, p)
	}
	return subscription{tags: p, cached: cached, ended: s.ended, leave: leave}
}

func (h *hub) publishing(key string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.streams[key]
	return s != nil && s.publisher
}

// writes reports whether a published stream has HLS files with that app/name.
func (h *hub) writes(file string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	s := h.files[file]
	return s != nil && s.publisher
}

func (h *hub) publishers() int {
	count := 0
	for _, l := range h.list() {
		if l.published {
			count++
		}
	}
	return count
}

// listing is a stream as the API shows it.
type listing struct {
	streamName
	published bool
}

// list returns the streams that have a client, sorted by key.
func (h *hub) list() []listing {
	h.mu.Lock()
	defer h.mu.Unlock()
	var list []listing
	for _, s := range h.streams {
		if !s.idle() {
			list = append(list, listing{streamName: s.listed, published: s.publisher})
		}
	}
	slices.SortFunc(list, func(a, b listing) int { return strings.Compare(a.key, b.key) })
	return list
}

func (h *hub) clear() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streams = nil
	h.files = nil
	h.viewers = nil
}

// knows reports whether an hls_ctx was given out or adopted by this run.
func (h *hub) knows(viewer string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.viewers[viewer]
}

func (h *hub) adopt(viewer string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.viewers == nil {
		h.viewers = make(map[string]bool)
	}
	h.viewers[viewer] = true
}

// playerClock returns the function that sets the timestamps for one player.
func (o *Origin) playerClock() func(mediatest.Tag) mediatest.Tag {
	var last, now uint32 // ms: the publisher's and the player's time of the last frame
	started := false
	return func(t mediatest.Tag) mediatest.Tag {
		if !o.config.ZeroTime {
			return t
		}
		if t.Type != mediatest.TypeData && !t.Header() {
			const maxStep, afterJump = 250, 10 // ms, as SRS
			step := int32(t.Timestamp - last)
			if !started || step > maxStep || step < -maxStep {
				step = afterJump
			}
			last = t.Timestamp
			now = uint32(max(0, int32(now)+step))
			started = true
		}
		t.Timestamp = now
		return t
	}
}
