package edge

import (
	"bytes"
	"slices"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// SRS does not tell a player that the encoder has changed: new headers just follow the old frames.
// A stream infers it, and withholds the old headers from new viewers. A wrong guess costs little,
// since a track's next frame brings its header back.

const (
	// Limits of the headers in force, and again of the withheld ones. A header beyond them reaches
	// only the viewers that are there when it comes.
	maxHeaders     = 64      // exceeds the number of tracks of any encoder
	maxHeaderBytes = 1 << 20 // in all; an encoder sends a few hundred for each track
)

type trackHeader struct {
	track     splice.Track
	message   Message
	frames    int  // of the stream before it
	suspended bool // any frame brings it back; see Publisher.suspend
}

func (h trackHeader) isMetadata() bool { return h.track.Type == splice.Data }

// fitsIn reports whether a list of headers has room for h.
func (h trackHeader) fitsIn(list []trackHeader) bool {
	size := len(h.message.Data)
	for _, other := range list {
		size += len(other.message.Data)
	}
	return len(list) < maxHeaders && size <= maxHeaderBytes
}

// describes reports whether a frame needs the header.
func (h trackHeader) describes(m Message) bool {
	header := tag.First(h.message.Type, h.message.Data)
	frame := tag.First(m.Type, m.Data)
	isSameTrack := header.Type == frame.Type && header.Track == frame.Track && header.Codec == frame.Codec

	// Colours and a channel layout are optional, so the next encoder would never replace them.
	return isSameTrack && frame.IsFrame() && header.Kind == tag.Header
}

// observe updates the headers and the run before a message is delivered.
func (s *stream) observe(m Message, role splice.Kind, tr splice.Track, now time.Time) {
	if now.Sub(s.lastWrite) >= restartSilence {
		s.resumedAt = now
	}
	s.lastWrite = now
	if role == splice.Header {
		s.observeHeader(trackHeader{track: tr, message: m}, now)
	} else if m.Type != splice.Data {
		s.observeFrame(m, role)
		s.run.keepSample(m, tr)
	}
	startsRun := role != splice.Header || m.Type != splice.Data
	if s.run.started.IsZero() && startsRun {
		s.run.started = now
	}
}

func (s *stream) observeHeader(h trackHeader, now time.Time) {
	change := &s.run.change
	change.afterSilence = change.afterSilence || now.Sub(s.resumedAt) <= restartWindow
	isNewMetadata := h.isMetadata() && !bytes.Equal(s.metadata(), h.message.Data)
	change.metadata = change.metadata || isNewMetadata
	change.codec = change.codec || !h.isMetadata()
	s.dormant = slices.DeleteFunc(s.dormant, func(old trackHeader) bool { return old.track == h.track })
	for i := range s.dormant {
		s.dormant[i].suspended = false
	}
}

// headerChange describes the headers since the last frame.
type headerChange struct{ afterSilence, metadata, codec bool }

// startsRun reports whether the next frame comes from a new encoder.
func (c headerChange) startsRun(m Message, role splice.Kind) bool {
	continuesGroup := m.Type == splice.Video && role != splice.KeyFrame
	return (c.metadata && c.codec) || (c.afterSilence && !continuesGroup)
}

func (s *stream) observeFrame(m Message, role splice.Kind) {
	if s.run.hasFrames() && s.run.change.startsRun(m, role) {
		s.restart()
	}
	s.dormant = slices.DeleteFunc(s.dormant, func(h trackHeader) bool {
		needed := h.suspended || h.describes(m)
		if needed {
			if !h.isMetadata() {
				h.message.Timestamp = m.Timestamp
			}
			s.batch(h.message, splice.Header, h.track)
		}
		return needed
	})
	if !s.run.hasFrames() {
		s.resetLineup()
	}

	s.frames++
	if stopped := s.run.add(m); stopped != 0 {
		s.withhold(func(h trackHeader) bool { return h.track.Type == stopped })
		s.hasVideo = stopped != splice.Video
	}
}

// isFresh reports whether a header came after the last frame.
func (s *stream) isFresh(h trackHeader) bool { return h.frames == s.frames }

// restart begins a new run: new viewers get only the fresh headers, and no cached frames.
func (s *stream) restart() {
	s.withhold(func(h trackHeader) bool { return !s.isFresh(h) })
	s.group = nil
	s.run = run{}
	s.hasVideo = slices.ContainsFunc(s.headers, func(h trackHeader) bool { return h.track.IsVideo() })
}

func (s *stream) withhold(isStale func(trackHeader) bool) {
	s.seal()
	s.setHeaders(slices.DeleteFunc(s.headers, func(h trackHeader) bool {
		if isStale(h) && h.fitsIn(s.dormant) {
			s.dormant = append(s.dormant, h)
		}
		return isStale(h)
	}))
	s.open = &segment{kind: splice.Header} // empty: it only carries the remaining headers
	s.flush()
}

func (s *stream) cacheHeader(h trackHeader) {
	headers := slices.DeleteFunc(s.headers, func(known trackHeader) bool { return known.track == h.track })
	switch {
	case !h.fitsIn(headers):
	case h.isMetadata():
		headers = slices.Insert(headers, 0, h)
	default:
		headers = append(headers, h)
	}
	s.setHeaders(headers)
}

func (s *stream) setHeaders(headers []trackHeader) {
	s.headers = headers
	s.headerSegment = &segment{}
	for _, h := range headers {
		s.headerSegment.messages = append(s.headerSegment.messages, h.message)
	}
}

// metadata returns the onMetaData in force, or nil.
func (s *stream) metadata() []byte {
	if len(s.headers) == 0 || !s.headers[0].isMetadata() {
		return nil
	}
	return s.headers[0].message.Data
}

// suspend hides the cache from new viewers, because the encoder seems to be gone. If frames follow
// without new headers, it had only stalled, and all headers return.
func (p *Publisher) suspend() {
	s := p.stream
	s.mu.Lock()
	defer s.mu.Unlock()
	isEmpty := s.group == nil && !s.run.hasFrames()
	if s.publisher != p || isEmpty {
		return
	}
	for i := range s.headers {
		s.headers[i].suspended = !slices.ContainsFunc(s.headers, s.isFresh)
	}
	s.restart()
}
