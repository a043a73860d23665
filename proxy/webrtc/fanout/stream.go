// Package fanout sends one WebRTC source to many viewers. It terminates DTLS and SRTP and
// retransmits lost packets. A packet is stored once; each viewer costs one encryption and a share
// of a system call.
package fanout

import (
	"errors"
	"runtime"
	"slices"
	"sync"
	"time"

	"srsx/lb/jobs"
)

// Stream connects one source at a time to its viewers. It is safe for concurrent use.
type Stream struct {
	keyFrames chan struct{}

	mu      sync.RWMutex    // guards the fields below; lock before Viewer.mu
	tracks  [kinds][]*track // one per simulcast layer
	codecs  []Codec         // of the source
	viewers []*Viewer       // with a completed handshake
	ended   bool
}

// Reasons for ending a viewer.
var (
	ErrEnded        = errors.New("stream is over")
	ErrCodecChanged = errors.New("the stream has changed to a codec that was not agreed on")
)

// New returns a stream without a source.
func New() *Stream {
	s := &Stream{keyFrames: make(chan struct{}, 1)}
	for k := range kinds {
		s.tracks[k] = []*track{newTrack(k)}
	}
	return s
}

// KeyFrames signals that a viewer needs a key frame.
func (s *Stream) KeyFrames() <-chan struct{} { return s.keyFrames }

func (s *Stream) wantKeyFrame() { jobs.Signal(s.keyFrames) }

// Begin switches to a new source. Sequence numbers and timestamps continue. Viewers that lack its
// codecs are ended, because WHEP cannot renegotiate.
func (s *Stream) Begin(codecs []Codec) {
	for k := range kinds {
		s.mu.Lock()
		first := s.tracks[k][0]
		first.active = false
		s.tracks[k] = []*track{first}
		s.mu.Unlock()
		first.begin(ofKind(codecs, k))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.codecs = codecs
	for _, v := range s.viewers {
		if !v.supports(codecs) {
			v.end(ErrCodecChanged)
		}
	}
}

// End ends all viewers.
func (s *Stream) End() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended = true
	for _, v := range s.viewers {
		v.end(ErrEnded)
	}
}

// Write sends a decrypted RTP packet to all viewers. It may hold it until its frame is complete.
func (s *Stream) Write(k Kind, layer string, b []byte) {
	t := s.track(k, layer)
	if t == nil {
		return
	}
	t.writing.Lock()
	defer t.writing.Unlock()
	ready, late := t.write(b, time.Now())
	if ready {
		s.each(func(buf *sendBuffer, v *Viewer) { v.follow(buf, t) })
		t.sent = t.next
	}
	if late != 0 {
		s.each(func(buf *sendBuffer, v *Viewer) { v.sendLate(buf, t, late) })
	}
}

// each calls do for all viewers, in parallel if there are many.
func (s *Stream) each(do func(*sendBuffer, *Viewer)) {
	const minShare = 64 // viewers per goroutine
	s.mu.RLock()
	defer s.mu.RUnlock()
	share := max(minShare, (len(s.viewers)+runtime.GOMAXPROCS(0)-1)/runtime.GOMAXPROCS(0))
	var others sync.WaitGroup
	defer others.Wait()
	rest := s.viewers
	for ; len(rest) > share; rest = rest[share:] {
		part := rest[:share]
		others.Go(func() { serve(part, do) })
	}
	serve(rest, do)
}

func serve(viewers []*Viewer, do func(*sendBuffer, *Viewer)) {
	buf, _ := sendBuffers.Get().(*sendBuffer)
	defer sendBuffers.Put(buf)
	defer buf.flush()
	for _, v := range viewers {
		do(buf, v)
	}
}

// Report forwards a sender report, which players need to synchronize audio and video.
func (s *Stream) Report(k Kind, layer string, ntp uint64, stamp uint32) {
	s.mu.RLock()
	t := s.find(k, layer)
	s.mu.RUnlock()
	if t == nil {
		return
	}
	mapped, ok := t.mapTimestamp(stamp)
	if !ok {
		return
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, v := range s.viewers {
		v.report(t, ntp, mapped)
	}
}

func (s *Stream) join(v *Viewer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ended:
		v.end(ErrEnded)
	case !v.supports(s.codecs):
		v.end(ErrCodecChanged)
	default:
		s.viewers = append(s.viewers, v)
	}
}

func (s *Stream) leave(v *Viewer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if at := slices.Index(s.viewers, v); at >= 0 {
		last := len(s.viewers) - 1
		s.viewers[at], s.viewers[last] = s.viewers[last], nil
		s.viewers = s.viewers[:last]
	}
}
