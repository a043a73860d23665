package meter

import (
	"sync"
	"sync/atomic"
	"time"
)

// Track selects one of a stream's two clocks. Report only the first track of each kind.
type Track uint8

// The tracks.
const (
	Video Track = iota
	Audio
)

// Steps of a timestamp outside these bounds are a discontinuity, and say nothing about the pace. Small
// steps back are normal for B-frames by RTP.
const (
	maxStep     = time.Minute
	maxStepBack = 2 * time.Second
)

// epoch is what the times in a [Publisher] count from, which takes less memory than a time.Time.
var epoch = time.Now() //nolint:gochecknoglobals // it never changes

// Publisher measures when media arrives, and compares that with its timestamps. It is safe for concurrent
// use, and its methods neither allocate nor read the clock.
type Publisher struct {
	PublisherProbe

	hasHungUp atomic.Bool

	mu        sync.Mutex    // guards what follows
	arrived   time.Duration // of the last media
	readAt    time.Duration // up to which Flow.Partial is counted
	hasMedia  bool
	isPartial bool
	clocks    [2]clock
	flow      Flow // since the last Take
}

// clock follows the timestamps of one track.
type clock struct {
	arrived   time.Duration
	lag       time.Duration // how much later than at its best the last frame came
	timestamp uint32        // the highest, in ms
	started   bool
}

// Flow is how media arrived between two calls of [Publisher.Take].
type Flow struct {
	Bytes  int64
	Tracks [2]TrackFlow

	Gap     time.Duration // the longest time without media that has ended
	Silence time.Duration // the time without media that still lasts; 0 before the first media

	// Partial is the time that was spent waiting for the rest of a frame; see [Publisher.Read].
	Partial time.Duration
}

// TrackFlow is the part of a [Flow] that needs timestamps.
type TrackFlow struct {
	Frames   int
	Advance  time.Duration // media time
	Step     time.Duration // the longest between two timestamps
	LeastLag time.Duration // behind the wall clock; valid if there are Frames
}

// Frame notes that a frame of some bytes has arrived. timestamp is in ms and may wrap around. It should be
// the decoding time. Leave out codec headers and metadata. If a frame has several packets, they may all come
// here with the same timestamp.
func (p *Publisher) Frame(now time.Time, track Track, timestamp uint32, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := p.arrive(now, bytes)
	c := &p.clocks[track]
	flow := &p.flow.Tracks[track]
	step := time.Duration(int32(timestamp-c.timestamp)) * time.Millisecond
	isContinuous := c.started && step > -maxStepBack && step < maxStep
	switch {
	case !isContinuous:
		*c = clock{arrived: at, lag: c.lag, timestamp: timestamp, started: true}
	case step == 0:
		return
	case step > 0:
		const drift = 1000 // an encoder's clock may be slower than ours by one part in so many
		waited := at - c.arrived
		c.lag = max(c.lag+waited-waited/drift-step, 0)
		c.arrived = at
		c.timestamp = timestamp
		flow.Advance += step
		flow.Step = max(flow.Step, step)
	}
	if flow.Frames == 0 || c.lag < flow.LeastLag {
		flow.LeastLag = c.lag
	}
	flow.Frames++
}

// Packet notes media whose timestamp is not known: the rest of a frame, a further track, or encrypted data.
func (p *Publisher) Packet(now time.Time, bytes int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.arrive(now, bytes)
}

// Read notes the end of a read from a byte stream. partial means that it ended within a frame. An encoder
// sends whole frames and rests between them, while a narrow link nearly always leaves one unfinished.
func (p *Publisher) Read(now time.Time, partial bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.countPartial(now.Sub(epoch))
	p.isPartial = partial
}

// Take returns the flow since its last call. Only the reader of the meters calls it.
func (p *Publisher) Take(now time.Time) Flow {
	p.mu.Lock()
	defer p.mu.Unlock()
	at := now.Sub(epoch)
	p.countPartial(at)
	flow := p.flow
	p.flow = Flow{}
	if p.hasMedia {
		flow.Silence = max(at-p.arrived, 0)
	}
	return flow
}

func (p *Publisher) arrive(now time.Time, bytes int) (at time.Duration) {
	at = now.Sub(epoch)
	if p.hasMedia {
		p.flow.Gap = max(p.flow.Gap, at-p.arrived)
	}
	p.hasMedia = true
	p.arrived = at
	p.flow.Bytes += int64(bytes)
	return at
}

func (p *Publisher) countPartial(at time.Duration) {
	switch {
	case !p.isPartial:
		p.readAt = at
	case at > p.readAt: // the reader's time may be older than the last read
		p.flow.Partial += at - p.readAt
		p.readAt = at
	}
}
