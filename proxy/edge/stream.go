package edge

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

const (
	// maxOpen is how many bytes wait for the rest of a merge window.
	maxOpen = 256 << 10
	// alone is how long after its window a message waits for a picture to go with.
	alone = 50 * time.Millisecond
)

// stream is one name from its first viewer or its publisher on, until that one ends it or
// nobody is left.
type stream struct {
	hub  *Hub
	name string

	mu        sync.Mutex // guards what follows
	publisher *Publisher
	viewers   int
	listeners map[listener]struct{} // whoever serves the viewers

	headers  []heading // in force: metadata, and then the codecs' configuration
	heads    *segment  // of them
	pictures bool      // video has come

	latest *segment
	group  *segment    // the one before the latest key frame; nil: none to start with is here
	open   *segment    // what waits for the merge window; nil: nothing does
	size   int         // bytes in it
	due    time.Time   // when the window ends
	late   *time.Timer // for what nothing takes along
}

// heading is a header and what it belongs to.
type heading struct {
	of      track
	message Message
}

// maxHeaders is more than any encoder has tracks.
const maxHeaders = 64

// listener is told of new segments. It must not wait: the stream is locked.
type listener interface{ tell() }

func newStream(h *Hub, name string) *stream {
	return &stream{hub: h, name: name, latest: &segment{}, listeners: make(map[listener]struct{})}
}

// add takes a message, and gives out what is due with it.
func (s *stream) add(m Message) {
	what, of := look(m)
	s.pictures = s.pictures || of.isPicture()
	if what == frame && m.Type == audioType && !s.pictures {
		what = keyFrame // audio alone may start anywhere
	}
	if what == keyFrame && m.Type != audioType || s.open != nil && (what == header) != (s.open.kind == header) {
		s.seal()
	}
	if s.open == nil {
		s.open = &segment{kind: what}
		s.await()
	}
	s.open.messages = append(s.open.messages, m)
	s.size += len(m.Data)
	if what == header {
		s.remember(heading{of, m})
	}
	if s.isDue(of) {
		s.give()
	}
}

// remember keeps a header for those who come late.
func (s *stream) remember(h heading) {
	s.headers = slices.DeleteFunc(s.headers, func(known heading) bool { return known.of == h.of })
	if h.of.of == dataType {
		s.headers = slices.Insert(s.headers, 0, h)
	} else if len(s.headers) < maxHeaders {
		s.headers = append(s.headers, h)
	}
	s.heads = &segment{}
	for _, known := range s.headers {
		s.heads.messages = append(s.heads.messages, known.message)
	}
}

// isDue reports whether viewers get what is open. After a merge window the next picture
// takes along what came before it: it has not waited itself, and is what latency is seen by.
func (s *stream) isDue(of track) bool {
	if s.hub.merge <= 0 || s.size >= maxOpen {
		return true
	}
	now := time.Now()
	if now.Before(s.due) || s.pictures && !of.isPicture() {
		return false
	}
	// Windows follow each other whenever the pictures come.
	if s.due = s.due.Add(s.hub.merge); s.due.Before(now) {
		s.due = now.Add(s.hub.merge)
	}
	return true
}

// await has what is open given out if no picture comes.
func (s *stream) await() {
	switch {
	case s.hub.merge <= 0:
	case s.late == nil:
		s.late = time.AfterFunc(s.hub.merge+alone, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.give()
		})
	default:
		s.late.Reset(s.hub.merge + alone)
	}
}

// give has viewers get what is open.
func (s *stream) give() {
	s.seal()
	for l := range s.listeners {
		l.tell()
	}
}

// seal makes a segment of what is open.
func (s *stream) seal() {
	if s.open == nil {
		return
	}
	next := s.open
	next.heads, next.sealed, next.ends = s.heads, time.Now(), s.latest.ends+int64(s.size)
	if next.kind == keyFrame {
		s.group = s.latest
	}
	if s.group != nil && next.ends-s.group.ends > maxGroup {
		s.group = nil // an endless group
	}
	s.latest.next.Store(next)
	s.latest, s.open, s.size = next, nil, 0
}

// end tells the viewers that nothing follows.
func (s *stream) end() {
	if s.late != nil {
		s.late.Stop()
	}
	s.seal()
	s.open = &segment{last: true}
	s.give()
}

// bounds is how far viewers may be behind at a moment.
type bounds struct {
	latest, group *segment
	now           time.Time
}

func (s *stream) bounds() bounds { return bounds{s.latest, s.group, time.Now()} }

// entry returns the segment after which a new viewer starts.
func (b bounds) entry() *segment { return cmp.Or(b.group, b.latest) }

// hold has a viewer that lags too far go on with a key frame, and reports whether it may
// stay. Nobody lags too far who is where a new viewer would start.
func (b bounds) hold(c *cursor) bool {
	next := c.at.next.Load()
	if next == nil || b.latest.ends-next.ends <= maxQueue && b.now.Sub(next.sealed) <= maxLag ||
		b.group != nil && c.at.ends >= b.group.ends {
		return true
	}
	c.at, c.waiting, c.keyless = b.entry(), true, time.Time{}
	c.skips++
	return c.skips <= maxSkips
}
