package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"time"
)

// ErrSplitName means that a command to mask has its name split. No real client uses such small
// chunks.
var ErrSplitName = errors.New("name of a command is in several chunks")

// Follower parses chunks that pass through unchanged. It holds back each command until that is
// complete and can be filtered. It is not safe for concurrent use.
type Follower struct {
	chunks chunkParser
	filter func(m *Message) (pass bool, err error)

	current *chunkStream // of the current chunk
	left    int          // bytes missing from the current chunk
	media   int64        // bytes since Media

	holding int // messages that are held back
	seen    int // held bytes that are already parsed

	events  bool // see ShowEvents
	guarded bool // see Guard
	copied  int  // total length of the messages that Guard is copying
}

// Follow returns how many bytes of b may pass. The next call must start with the rest.
func (f *Follower) Follow(b []byte) (pass int, err error) {
	start, next := 0, f.seen // offsets of the held bytes and of the new ones
	for err == nil && next < len(b) {
		if f.left == 0 {
			cs, n, headerErr := f.chunks.header(b[next:])
			if headerErr != nil || next+n > len(b) {
				err = headerErr
				break
			}
			if f.holding == 0 {
				start = next
			}
			next += n
			if f.begin(cs, next-start); f.copied > MaxMessage {
				return start, ErrMessageSize
			}
		}
		n := min(f.left, len(b)-next)
		f.consume(b[next : next+n])
		next += n
		if f.left == 0 && f.current.received == f.current.length {
			if f.guarded && IsDisguised(&f.current.message) {
				return start, ErrDisguised
			}
			err = f.complete(b[start:])
		}
	}
	if f.holding == 0 {
		start = next
	}
	f.seen = next - start
	return start, err
}

// begin starts a chunk whose payload is at offset within the held bytes.
func (f *Follower) begin(cs *chunkStream, offset int) {
	f.current, f.left = cs, f.chunks.payload(cs)
	if cs.received > 0 {
		return
	}
	switch {
	case f.isHeld(cs.message.Type):
		cs.message.Body, cs.offset = []byte{}, offset
		f.holding++
	case f.guarded && mayDisguise(cs.message.Type):
		cs.message.Body = []byte{}
		f.copied += cs.length
	}
}

// isHeld reports whether messages of a type pass only when complete.
func (f *Follower) isHeld(kind uint8) bool {
	return kind == TypeSetChunkSize || kind == TypeAbort || kind == TypeCommand || kind == TypeCommandAMF3 ||
		f.events && kind == TypeUserControl
}

// ShowEvents makes the filter see user control messages too. It must pass them.
func (f *Follower) ShowEvents() { f.events = true }

// release forgets a chunk stream's current message.
func (f *Follower) release(cs *chunkStream) {
	switch {
	case cs.message.Body == nil:
	case f.isHeld(cs.message.Type):
		f.holding--
	default:
		f.copied -= cs.length
	}
	cs.received, cs.message.Body = 0, nil
}

func (f *Follower) consume(b []byte) {
	f.left -= len(b)
	f.current.received += len(b)
	if f.current.message.Body != nil {
		f.current.message.Body = append(f.current.message.Body, b...)
	}
	if f.current.message.IsMedia() {
		f.media += int64(len(b))
	}
}

func (f *Follower) complete(held []byte) error {
	if !f.isHeld(f.current.message.Type) {
		f.release(f.current)
		return nil
	}
	m := f.current.message
	f.release(f.current)
	switch {
	case m.Type == TypeCommand || m.Type == TypeCommandAMF3 || m.Type == TypeUserControl:
		pass, err := f.filter(&m)
		if !pass {
			err = errors.Join(err, maskName(&m, held[f.current.offset:]))
		}
		return err
	case len(m.Body) < 4:
		return nil
	case m.Type == TypeSetChunkSize:
		return f.chunks.setSize(binary.BigEndian.Uint32(m.Body))
	default:
		if aborted := f.chunks.find(binary.BigEndian.Uint32(m.Body)); aborted != nil {
			f.release(aborted)
		}
		return nil
	}
}

// maskName overwrites a command's name, so that the receiver ignores it. Removing the message would
// change the meaning of later compressed headers.
func maskName(m *Message, chunks []byte) error {
	const head = 3 // bytes: string marker and length
	name := []byte(CommandName(m))
	at := head
	if m.Type == TypeCommandAMF3 {
		at++
	}
	if at > len(chunks) || !bytes.HasPrefix(chunks[at:], name) {
		return ErrSplitName
	}
	copy(chunks[at:], bytes.Repeat([]byte{'-'}, len(name)))
	return nil
}

// Media returns how many bytes of media have been seen since the last call.
func (f *Follower) Media() int64 {
	n := f.media
	f.media = 0
	return n
}

// Left returns the number of bytes until the next chunk boundary.
func (f *Follower) Left() int { return f.left }

// Conn wraps conn for injecting messages, with the current chunk size.
func (f *Follower) Conn(conn net.Conn, writeTimeout time.Duration) *Conn {
	c := NewConn(conn, writeTimeout)
	c.chunkSize = f.chunks.size
	return c
}
