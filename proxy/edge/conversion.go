package edge

import (
	"slices"
	"time"

	"srsx/proxy"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/packetizer"
	"srsx/proxy/panics"
)

// conversion makes RTP of some tracks of a stream, for as long as it has viewers. Unlike a [Format], it counts its
// packets, so it must see each segment once and in order. A stream has a second one only after it has gained or lost a
// track. The stream's lock guards it.
type conversion struct {
	tracks     Tracks
	packetizer *packetizer.Packetizer
	viewers    int
	err        error // why it has ended
}

// conversionOf finds or starts a conversion, which covers the cached group of pictures. The caller holds s.mu.
func (s *stream) conversionOf(tracks Tracks) *conversion {
	for _, c := range s.conversions {
		if c.tracks == tracks && c.err == nil {
			return c
		}
	}

	s.seal()
	c := &conversion{tracks: tracks, packetizer: packetizer.New(s.samples(tracks))}

	// A cached frame that fails has an earlier format, and is only left out.
	entry := s.bounds().entry()
	if entry.headers != nil {
		_ = c.convert(entry.headers)
	}
	for cached := entry.next.Load(); cached != nil; cached = cached.next.Load() {
		_ = c.convert(cached)
	}

	s.conversions = append(s.conversions, c)

	return c
}

// samples returns the messages that tell the formats of tracks. The caller holds s.mu.
func (s *stream) samples(tracks Tracks) (samples []Message) {
	for _, h := range s.headers {
		samples = append(samples, h.message)
	}
	samples = append(samples, s.run.picture, s.run.sound)

	return slices.DeleteFunc(samples, func(m Message) bool { return flv.TracksOf(m.Type)&tracks == 0 })
}

// resume tells the conversions that the timeline has joined the next frame to the last one.
func (p *Publisher) resume() {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, c := range s.conversions {
		s.seal() // its frames are from before the pause
		c.packetizer.Resume(time.Now())
	}
}

// add converts a new segment. A panic ends only the viewers of this conversion.
func (c *conversion) add(next *segment) {
	if c.err == nil {
		c.err = panics.Call(func() error { return c.convert(next) })
	}
}

func (c *conversion) convert(s *segment) (changed error) {
	const overhead = 256 // bytes for a message's first header, reports and parameter sets

	size := 0
	for _, m := range s.messages {
		size += len(m.Data) + len(m.Data)/64 + overhead
	}

	if n := len(s.messages); n > 0 && c.packetizer.HasStoodStill(s.messages[n-1].Timestamp, s.sealedAt) {
		c.packetizer.Resume(s.sealedAt)
	}

	packets := make([]byte, 0, size)
	for _, m := range s.messages {
		var err error
		packets, err = c.packetizer.Append(packets, m, s.sealedAt)
		if err != nil {
			changed = proxy.ErrCodecChanged
		}
	}

	if s.rtp == nil {
		s.rtp = new(packetsByTracks)
	}
	s.rtp[c.tracks] = packets

	return changed
}

// packetsByTracks holds what each conversion has made of a segment.
type packetsByTracks [(Audio | Video) + 1][]byte

// awaitsBurst leaves the first batch after a pause to the timer. Its length tells whether media was lost or only delayed.
func (s *stream) awaitsBurst(now time.Time) bool {
	const maxBurst = 2 << 20 // bytes: over half a second at 25 Mbit/s

	return len(s.conversions) > 0 && s.hub.merge > 0 && s.size < maxBurst && now.Sub(s.latest.sealedAt) > time.Second
}
