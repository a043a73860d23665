package edge

import (
	"errors"
	"time"

	"srsx/proxy/media/splice"
)

// ErrDuration ends an output that has played for its [Output.Duration].
var ErrDuration = errors.New("requested duration has been played")

// Playback is what a player's commands ask of its output. Only [Output.OnRead] may change it.
type Playback struct {
	// Paused holds the stream back. It resumes at the same frame, or at the latest key frame if the
	// viewer lags by then.
	Paused bool
	// Restart makes the output continue like a new viewer, with headers and a key frame. The output
	// clears it.
	Restart bool
}

// hold keeps a paused viewer from pinning old segments, without counting it as slow.
func (b bounds) hold(c *cursor) {
	b.limitLag(c)
	c.skips = 0
}

// newCursor returns the position of a new viewer. The caller holds s.mu.
func (s *stream) newCursor() cursor {
	s.seal() // start at the newest key frame
	return cursor{at: s.bounds().entry(), waiting: true}
}

// control applies a player's commands to an output with goroutines.
func (v *Viewer) control(p *Playback) {
	v.stream.mu.Lock()
	defer v.stream.mu.Unlock()
	if p.Restart {
		v.pos = v.stream.newCursor()
		p.Restart = false
	}
	v.paused.Store(p.Paused)
	v.wake()
}

// stopwatch measures the media that an output has written.
type stopwatch struct {
	started bool
	first   uint32 // timestamp
	played  time.Duration
}

func (w *stopwatch) add(s *segment) {
	for _, m := range s.messages {
		if role, _ := splice.Classify(m); role == splice.Header || m.Type == splice.Data {
			continue
		}
		if !w.started {
			w.started = true
			w.first = m.Timestamp
		}
		w.played = millis(m.Timestamp - w.first)
	}
}
