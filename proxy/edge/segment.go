package edge

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"srsx/proxy/media/splice"
)

// Format encodes messages for a connection. Viewers with equal formats share the encoded bytes.
type Format interface {
	Append(b []byte, m Message) []byte
}

// segment is a batch of messages in a linked list. A viewer is only a pointer into the list, so the
// garbage collector frees the segments that all viewers have passed (ADR 0023).
type segment struct {
	next     atomic.Pointer[segment] // nil at the live end
	messages []Message
	headers  *segment    // all headers in force after this segment, or nil
	kind     splice.Kind // of the first message; headers never share a segment with frames
	last     bool        // an empty segment that ends the stream
	end      int64       // stream offset of its end, in bytes of memory; see minMessageSize
	payload  int64       // bytes of all messages up to its end
	sealedAt time.Time   // when it became complete

	rtp *packetsByTracks // guarded by stream.mu; nil without a conversion

	mu        sync.Mutex
	encodings []encoding // guarded by mu
}

type encoding struct {
	format Format
	bytes  []byte
}

// maxEncodings bounds the copies of a segment. Ordinary players need a few, but an RTMP player can
// choose any message stream ID, and each is a format.
const maxEncodings = 8

// encode encodes the segment once for each recent format. The result is shared and must not change.
func (s *segment) encode(f Format) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, cached := range s.encodings {
		if cached.format == f {
			return cached.bytes
		}
	}
	const overhead = 32 // typical bytes that a format adds to a message
	size := 0
	for _, m := range s.messages {
		size += len(m.Data) + overhead
	}
	bytes := make([]byte, 0, size)
	for _, m := range s.messages {
		bytes = f.Append(bytes, m)
	}
	if len(s.encodings) == maxEncodings {
		s.encodings = slices.Delete(s.encodings, 0, 1)
	}
	s.encodings = append(s.encodings, encoding{f, bytes})
	return bytes
}

// cursor is a viewer's position in its stream.
type cursor struct {
	at           *segment  // the last segment delivered
	headers      *segment  // the headers delivered
	waiting      bool      // for a key frame
	waitingSince time.Time // time of the first frame skipped while waiting
	skips        int       // since the viewer was last up to date
}

// next returns the viewer's next segment, or nil if there is none yet.
func (c *cursor) next() *segment {
	for {
		if c.waiting && c.headers != c.at.headers {
			c.headers = c.at.headers
			return c.headers
		}
		next := c.at.next.Load()
		if next == nil {
			return nil
		}
		c.at = next
		if next.kind == splice.KeyFrame || next.last || (c.waiting && c.waitExpired(next)) {
			c.waiting = false
		}
		if !c.waiting || next.kind == splice.Header {
			c.headers = next.headers
			return next
		}
	}
}

func (c *cursor) waitExpired(next *segment) bool {
	if next.kind == splice.Header {
		return false
	}
	if c.waitingSince.IsZero() {
		c.waitingSince = next.sealedAt
	}
	return next.sealedAt.Sub(c.waitingSince) >= keyFrameTimeout
}
