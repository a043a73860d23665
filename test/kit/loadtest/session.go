package loadtest

import (
	"sync"
	"sync/atomic"
	"time"

	"srsx/test/kit/waittest"
)

// Kind is how media goes through a relay.
type Kind int

// Publish sends media to the origin. The other kinds receive it from there.
const (
	Publish Kind = iota // RTMP
	Play                // RTMP
	FLV                 // HTTP-FLV
	HLS                 // requests, see Viewers
)

func (k Kind) String() string { return [...]string{"RTMP publish", "RTMP play", "HTTP-FLV", "HLS"}[k] }

// session is one stream between a client and the origin. It holds the sockets of both ends.
type session struct {
	kind   Kind
	stream uint32
	began  time.Time
	meter  *meter
	origin atomic.Bool // a relay has connected to its origin

	// Owned by the sender.
	out        int    // socket
	message    uint32 // message stream of RTMP
	sent       uint64 // frames of video
	sentSounds uint64
	warmedUp   chan struct{}

	// Owned by the reader.
	in        int // socket
	decoder   decoder
	rest      []byte // incomplete chunk or tag
	now       time.Time
	next      uint64 // number of the next frame of video
	nextSound uint64
	late      bool // joined mid-stream, so any frame may be the first

	first   time.Time     // when the first frame arrived; valid once arrived is closed
	arrived chan struct{} // closed at the first frame
}

func newSession(kind Kind, stream uint32, m *meter) *session {
	return &session{
		kind: kind, stream: stream, began: time.Now(), meter: m, out: -1, in: -1, message: 1,
		warmedUp: make(chan struct{}), arrived: make(chan struct{}),
	}
}

// decode consumes b, of which b[:before] is left over from the previous call.
func (s *session) decode(b []byte, before int) error {
	s.now = time.Now()
	b = b[:before+s.decoder.strip(b[before:])]
	taken, err := s.decoder.take(b, s)
	s.rest = append(s.rest[:0], b[taken:]...)
	return err
}

// frame checks and counts a complete frame of video.
func (s *session) frame(b []byte) {
	m, err := readFrame(b)
	s.meter.mu.Lock()
	defer s.meter.mu.Unlock()
	t := &s.meter.tally
	if err != nil || m.stream != s.stream || m.number < s.next {
		t.Bad++
		return
	}
	if s.first.IsZero() {
		if s.late {
			s.next = m.number
		}
		s.first = s.now
		close(s.arrived)
	}
	t.Lost += int(m.number - s.next)
	s.next = m.number + 1
	t.arrived(len(b), time.Duration(s.now.UnixNano()-m.sent))
}

// sound checks and counts a complete frame of sound.
func (s *session) sound(b []byte) {
	m, err := readFrame(b)

	s.meter.mu.Lock()
	defer s.meter.mu.Unlock()

	t := &s.meter.tally
	if err != nil || m.stream != s.stream || m.number < s.nextSound {
		t.Bad++
		return
	}

	t.Lost += int(m.number - s.nextSound)
	t.Bytes += len(b)
	s.nextSound = m.number + 1
}

// meter counts the frames received through one relay.
type meter struct {
	mu    sync.Mutex
	tally Tally // guarded by mu
}

// Tally counts the frames received in an interval.
type Tally struct {
	Frames int // of video
	Bytes  int // of video and sound
	// Lost frames left a gap in their stream. Bad frames had a wrong checksum, belonged to another
	// stream or were duplicates.
	Lost, Bad int
	Late      []time.Duration // from the write of a frame to the read of its last byte
}

// maxSample limits the latency samples. A measuring window yields fewer.
const maxSample = 1 << 18

func (t *Tally) arrived(bytes int, late time.Duration) {
	t.Frames++
	t.Bytes += bytes
	if len(t.Late) < maxSample {
		t.Late = append(t.Late, late)
	}
}

// answered counts the answer to a request.
func (m *meter) answered(bytes int, took time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tally.arrived(bytes, took)
}

// take returns the tally and resets it.
func (m *meter) take() Tally {
	m.mu.Lock()
	defer m.mu.Unlock()
	t := m.tally
	m.tally = Tally{}
	return t
}

// countBad counts a failed request or an undecodable connection.
func (m *meter) countBad() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.tally.Bad++
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

// outstanding waits up to 5 s for count to report no frames in flight, and returns the last count.
// It calls count with m.mu held.
func (m *meter) outstanding(count func() int) (frames int) {
	waittest.Poll(5*time.Second, func() bool {
		m.mu.Lock()
		defer m.mu.Unlock()
		frames = count()
		return frames == 0
	})
	return frames
}
