package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"net"
	"time"
)

// ErrScattered means that a command which is not to pass has its name in more than
// one chunk. No peer makes chunks so small.
var ErrScattered = errors.New("name of a command is in several chunks")

// Follower follows the messages in chunks that pass as they are. A command is held
// back until all of it is there to be looked at. It is not safe for concurrent use.
type Follower struct {
	chunks chunks
	look   func(m *Message) (pass bool, err error)

	at    *chunkStream // of the present chunk
	left  int          // bytes of that which are still to come
	media int64        // bytes since Media

	open int // messages that are held back
	seen int // bytes that were held back and will be shown again

	guards bool // see Guard
	copied int  // bytes announced for the messages that are copied for that while they pass
}

// Follow looks at what comes next and returns how much of it may pass. It wants to
// see the rest again, with more. Errors are those of [Reader.Read], of look,
// [ErrScattered] and [ErrDisguised].
func (f *Follower) Follow(b []byte) (pass int, err error) {
	start, next := 0, f.seen // of what is held back, and of what is new
	for err == nil && next < len(b) {
		if f.left == 0 {
			cs, n, headerErr := f.chunks.header(b[next:])
			if headerErr != nil || next+n > len(b) {
				err = headerErr
				break
			}
			if f.open == 0 {
				start = next
			}
			next += n
			if f.begin(cs, next-start); f.copied > MaxMessage {
				return start, ErrMessageSize
			}
		}
		n := min(f.left, len(b)-next)
		f.take(b[next : next+n])
		next += n
		if f.left == 0 && f.at.have == f.at.length {
			if f.guards && IsDisguised(&f.at.message) {
				return start, ErrDisguised
			}
			err = f.complete(b[start:])
		}
	}
	if f.open == 0 {
		start = next
	}
	f.seen = next - start
	return start, err
}

// begin notes a chunk whose payload is so far behind what is held back.
func (f *Follower) begin(cs *chunkStream, offset int) {
	f.at, f.left = cs, f.chunks.payload(cs)
	if cs.have > 0 {
		return
	}
	switch {
	case isHeld(cs.message.Type):
		cs.message.Body, cs.offset = []byte{}, offset
		f.open++
	case f.guards && mayDisguise(cs.message.Type):
		cs.message.Body = []byte{}
		f.copied += cs.length
	}
}

// isHeld reports whether messages of a type pass only once they are whole.
func isHeld(kind uint8) bool {
	return kind == TypeSetChunkSize || kind == TypeAbort || kind == TypeCommand || kind == TypeCommandAMF3
}

// release forgets the message that a chunk stream has begun.
func (f *Follower) release(cs *chunkStream) {
	switch {
	case cs.message.Body == nil:
	case isHeld(cs.message.Type):
		f.open--
	default:
		f.copied -= cs.length
	}
	cs.have, cs.message.Body = 0, nil
}

// take notes payload.
func (f *Follower) take(b []byte) {
	f.left -= len(b)
	f.at.have += len(b)
	if f.at.message.Body != nil {
		f.at.message.Body = append(f.at.message.Body, b...)
	}
	if f.at.message.IsMedia() {
		f.media += int64(len(b))
	}
}

// complete looks at a message, if it was held back.
func (f *Follower) complete(held []byte) error {
	if !isHeld(f.at.message.Type) {
		f.release(f.at)
		return nil
	}
	m := f.at.message
	f.release(f.at)
	switch {
	case m.Type == TypeCommand || m.Type == TypeCommandAMF3:
		pass, err := f.look(&m)
		if !pass {
			err = errors.Join(err, unname(&m, held[f.at.offset:]))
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

// unname makes a command in chunks one that nobody knows. If it were taken out, the
// headers that build upon its own would mean something else.
func unname(m *Message, chunks []byte) error {
	const head = 3 // bytes: string marker and length
	name := []byte(CommandName(m))
	at := head
	if m.Type == TypeCommandAMF3 {
		at++
	}
	if at > len(chunks) || !bytes.HasPrefix(chunks[at:], name) {
		return ErrScattered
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

// Left returns how many bytes the present chunk still has. When there are none,
// another message may be said between two chunks.
func (f *Follower) Left() int { return f.left }

// Conn returns a connection on which messages can be said between two of the chunks.
func (f *Follower) Conn(conn net.Conn, writeTimeout time.Duration) *Conn {
	c := NewConn(conn, writeTimeout)
	c.chunkSize = f.chunks.size
	return c
}
