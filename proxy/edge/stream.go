package edge

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

const (
	// maxBatch is the size in bytes at which a batch goes out before its merge window ends.
	maxBatch = 256 << 10
	// minMessageSize is the least that a message counts, in bytes. Even an empty one takes that much
	// memory, with its segment.
	minMessageSize = 256
	// listedHeaderSize is what a new header adds for each header in force, in bytes: its segment has
	// its own list of them.
	listedHeaderSize = 64
)

// stream exists from its first viewer or publisher until the publisher ends or all have left.
type stream struct {
	hub      *Hub
	name     string
	maxGroup int64                      // bytes
	lineup   atomic.Pointer[tag.Lineup] // of the current run; stored under mu

	mu        sync.Mutex // guards what follows
	publisher *Publisher
	viewers   int
	listeners map[listener]struct{}

	conversions []*conversion

	headers         []trackHeader // in force: metadata first, then codec configurations
	headerSegment   *segment      // the same as a segment
	hasVideo        bool
	hasVideoStarted bool          // a video message has been passed on
	dormant         []trackHeader // withheld from new viewers until their track has a frame
	frames          int           // so far
	run             run
	lastWrite       time.Time
	resumedAt       time.Time // end of the last silence

	latest     *segment
	group      *segment    // the segment before the cached key frame, or nil
	groupSize  int64       // bytes of the largest group that was cached whole
	open       *segment    // the batch being filled, or nil
	size       int         // of that batch, in bytes of memory
	payload    int64       // bytes of all messages so far
	due        time.Time   // end of the merge window
	flushTimer *time.Timer // flushes if no video frame does
}

// listener is notified of new segments. It must not block, since the stream is locked.
type listener interface{ notify() }

func newStream(h *Hub, name string) *stream {
	s := &stream{hub: h, name: name, maxGroup: maxGroup, latest: &segment{}, listeners: make(map[listener]struct{})}
	s.resetLineup()
	return s
}

// add splits a message that has several tracks, since each has its own header and its own viewers.
func (s *stream) add(m Message) {
	if first := tag.First(m.Type, m.Data); !first.IsBatched() {
		s.addTrack(m)
		return
	}

	for part := range tag.Parts(m.Type, m.Data) {
		s.addTrack(Message{Type: m.Type, Timestamp: m.Timestamp, Data: part.Alone()})
	}
}

func (s *stream) addTrack(m Message) {
	m.Data = tag.Marked(m.Type, m.Data)
	role, tr := splice.Classify(m)
	now := time.Now()

	// SRS passes on the pictures of an SRT encoder that starts within a group. If ffmpeg gets one of them before
	// the header, it decodes no later picture either.
	if m.Type == splice.Video && !s.hasVideoStarted {
		hasOtherHeaders := len(s.headers) > 0
		if role == splice.Frame && hasOtherHeaders {
			return
		}

		s.hasVideoStarted = true
	}

	s.observe(m, role, tr, now)
	s.lineup.Store(withTrack(s.lineup.Load(), m))

	s.batch(m, role, tr)
	if s.isDue(tr, now) && !s.awaitsBurst(now) {
		s.flush()
	}
}

// batch appends a message to the open batch.
func (s *stream) batch(m Message, role splice.Kind, tr splice.Track) {
	s.hasVideo = s.hasVideo || tr.IsVideo()
	if role == splice.Frame && m.Type == splice.Audio && !s.hasVideo {
		role = splice.KeyFrame // an audio-only stream can start anywhere
	}
	startsGroup := role == splice.KeyFrame && m.Type != splice.Audio
	changesKind := s.open != nil && (role == splice.Header) != (s.open.kind == splice.Header)
	if startsGroup || changesKind {
		s.seal()
	}
	if s.open == nil {
		s.open = &segment{kind: role}
		s.armFlushTimer()
	}
	s.open.messages = append(s.open.messages, m)
	s.size += max(len(m.Data), minMessageSize)
	s.payload += int64(len(m.Data))
	if role == splice.Header {
		s.cacheHeader(trackHeader{track: tr, message: m, frames: s.frames})
		s.size += len(s.headers) * listedHeaderSize
	}
}

// isDue reports whether to flush. The first video frame after a merge window ends the batch, so
// that frame is not delayed at all.
func (s *stream) isDue(tr splice.Track, now time.Time) bool {
	if s.hub.merge <= 0 || s.size >= maxBatch {
		return true
	}
	awaitsVideo := s.hasVideo && !tr.IsVideo()
	if now.Before(s.due) || awaitsVideo {
		return false
	}
	// Windows are back to back, regardless of when frames arrive.
	s.due = s.due.Add(s.hub.merge)
	if s.due.Before(now) {
		s.due = now.Add(s.hub.merge)
	}
	return true
}

func (s *stream) armFlushTimer() {
	switch {
	case s.hub.merge <= 0:
	case s.flushTimer == nil:
		s.flushTimer = time.AfterFunc(s.hub.merge+videoGrace, func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.flush()
		})
	default:
		s.flushTimer.Reset(s.hub.merge + videoGrace)
	}
}

func (s *stream) flush() {
	s.seal()
	for l := range s.listeners {
		l.notify()
	}
}

// seal appends the open batch to the list.
func (s *stream) seal() {
	if s.open == nil {
		return
	}
	next := s.open
	next.headers = s.headerSegment
	next.sealedAt = time.Now()
	next.end = s.latest.end + int64(s.size)
	next.payload = s.payload
	if next.kind == splice.KeyFrame {
		s.startGroup()
	}
	if s.group != nil && next.end-s.group.end > s.maxGroup {
		s.group = nil // too large to cache
	}
	for _, c := range s.conversions {
		c.add(next)
	}
	s.latest.next.Store(next)
	s.latest = next
	s.open = nil
	s.size = 0
}

// startGroup makes the next segment the first one that is cached.
func (s *stream) startGroup() {
	if s.group != nil {
		s.groupSize = max(s.groupSize, s.latest.end-s.group.end)
	}

	s.group = s.latest
}

func (s *stream) end() {
	if s.flushTimer != nil {
		s.flushTimer.Stop()
	}
	s.seal()
	s.open = &segment{last: true}
	s.flush()
}

// bounds is a snapshot of the live end of a stream.
type bounds struct {
	latest, group *segment
	oldest        time.Time // a segment from before then is too late
	maxBytes      int64     // that a viewer may be behind
}

// bounds adds one group to the limit of bytes, because a new viewer starts that far behind.
func (s *stream) bounds() bounds {
	return bounds{latest: s.latest, group: s.group, oldest: time.Now().Add(-s.hub.MaxLag), maxBytes: maxLagBytes + s.groupSize}
}

// entry returns the segment after which a new viewer starts.
func (b bounds) entry() *segment { return cmp.Or(b.group, b.latest) }

// limitLag moves a lagging viewer ahead to a key frame, and reports whether it may stay. A viewer
// inside the cached group never counts as lagging.
func (b bounds) limitLag(c *cursor) bool {
	next := c.at.next.Load()
	if next == nil {
		return true
	}

	keepsUp := b.latest.end-next.end <= b.maxBytes && !next.sealedAt.Before(b.oldest)
	isInGroup := b.group != nil && c.at.end >= b.group.end
	if keepsUp || isInGroup {
		return true
	}

	if !c.waiting { // else it has read nothing since the last skip, and the write timeout decides
		c.skips++
	}
	c.at = b.entry()
	c.waiting = true
	c.waitingSince = time.Time{}
	return c.skips <= maxSkips
}
