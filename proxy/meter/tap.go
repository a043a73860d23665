package meter

import (
	"time"

	"srsx/proxy/media/describe"
	"srsx/proxy/media/splice"
)

// Tap reads the headers of a publisher's media as it passes, describes it, and reports its frames to a
// [Publisher]. It reads the clock once for a frame, not for each packet. Its owner serializes the calls.
// It must not be copied.
type Tap struct {
	Reader describe.Reader

	publisher Publisher
	bytes     int // not reported yet
}

// Start starts to measure a session's publisher. Call it once, before the other methods.
func (t *Tap) Start(s *Session, probe PublisherProbe) { s.MeasurePublisher(&t.publisher, probe) }

// Message takes an FLV tag, or a unit of MPEG-TS from a [splice.TSReader].
func (t *Tap) Message(m splice.Message) {
	if splice.IsTS(m) {
		t.TS(m.Data)
		return
	}
	t.Reader.FLV(m)
	t.bytes += len(m.Data)
	role, track := splice.Classify(m)
	switch {
	case role == splice.Header, m.Type == splice.Data:
	case track == splice.Track{Type: m.Type}:
		t.frame(describe.Frame{IsVideo: track.IsVideo(), At: m.Timestamp})
	default:
		t.Flush()
	}
}

// TS takes whole packets of MPEG-TS. Bytes in which no frame starts are reported with the next frame, or
// by Flush.
func (t *Tap) TS(b []byte) {
	t.bytes += len(b)
	t.Reader.TS(b, t.frame)
}

// Opaque takes the size of media that cannot be read. Flush reports it.
func (t *Tap) Opaque(bytes int) { t.bytes += bytes }

// RTP takes a packet of RTP or SRTP, and returns how many are missing just before it.
func (t *Tap) RTP(b []byte) (missing int) {
	t.bytes += len(b)
	p := t.Reader.RTP(b)
	switch {
	case p.StartsFrame:
		t.frame(p.Frame)
	case !p.Continues:
		t.Flush()
	}
	return p.Missing
}

// Flush reports that media has just arrived, unless all of it is reported already.
func (t *Tap) Flush() {
	if t.bytes > 0 {
		t.publisher.Packet(time.Now(), t.bytes)
		t.bytes = 0
	}
}

func (t *Tap) frame(f describe.Frame) {
	track := Audio
	if f.IsVideo {
		track = Video
	}
	t.publisher.Frame(time.Now(), track, f.At, t.bytes)
	t.bytes = 0
}
