package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
)

// ErrSplitName means that a command to mask has its name split. No real client uses such small
// chunks.
var ErrSplitName = errors.New("name of a command is in several chunks")

// ErrTaken from a filter stops a [Follower] after the message, which does not pass.
var ErrTaken = errors.New("message is taken out of the chunks")

// Follower parses chunks that pass through unchanged. It holds back each command until that is
// complete and can be filtered. It is not safe for concurrent use.
type Follower struct {
	chunks  chunkParser
	filter  func(m *Message) (pass bool, err error)
	observe Observer
	total   uint64 // bytes parsed
	acks    acks   // for a later Decoder

	current *chunkStream // of the current chunk
	left    int          // bytes missing from the current chunk
	media   int64        // bytes since Media

	holding int // messages that are held back
	seen    int // held bytes that are already parsed

	events  bool // see ShowEvents
	whole   bool // see HoldMedia
	closing bool // see Finish
	guarded bool // see Guard
	copied  int  // total length of the messages that are copied and not held
}

// Follow returns how many bytes of b may pass. The next call must start with the rest.
func (f *Follower) Follow(b []byte) (pass int, err error) {
	start := 0 // offsets of the held bytes and of the new ones
	next := f.seen
	for err == nil && next < len(b) && !f.isFinished() {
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
			f.begin(cs, next-start, b[next:])
			if f.copied > MaxMessage {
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
	if f.holding == 0 && !errors.Is(err, ErrTaken) {
		start = next
	}
	f.total += uint64(next - f.seen)
	f.seen = next - start
	return start, err
}

func (f *Follower) isFinished() bool { return f.closing && f.left == 0 && f.AtBoundary() }

// begin starts a chunk whose payload is at offset within the held bytes. rest starts with
// what has arrived of it.
func (f *Follower) begin(cs *chunkStream, offset int, rest []byte) {
	f.current, f.left = cs, f.chunks.payload(cs)
	if cs.received > 0 {
		return
	}
	switch {
	case f.isHeld(cs.message.Type):
		cs.message.Body = []byte{}
		fallthrough
	case f.whole:
		cs.held = true
		cs.offset = offset
		f.holding++
	case f.guarded && mayDisguise(cs.message.Type), f.show(cs, rest):
		cs.message.Body = []byte{}
		f.copied += cs.length
	}
}

// Observer sees a media message of size bytes. m.Body may be only its start, and is valid during the
// call. If the result is true, and without HoldMedia, it sees the whole message later.
type Observer func(m Message, size int) (wantsAll bool)

// Observe sets the observer.
func (f *Follower) Observe(o Observer) { f.observe = o }

// show shows the observer a message's first chunk, with which b starts.
func (f *Follower) show(cs *chunkStream, b []byte) (wantsAll bool) {
	m := cs.message
	m.Body = b[:min(len(b), cs.length, f.chunks.size)]
	return f.observe != nil && m.IsMedia() && f.observe(m, cs.length)
}

// HoldMedia holds back every message until it is complete, so that a sender that dies leaves no torn
// frame. The observer sees it only then.
func (f *Follower) HoldMedia() { f.whole = true }

// isHeld reports whether the follower needs messages of a type whole.
func (f *Follower) isHeld(kind uint8) bool {
	return kind == TypeSetChunkSize || kind == TypeAbort || kind == TypeWindowAckSize || kind == TypeCommand || kind == TypeCommandAMF3 ||
		(f.events && kind == TypeUserControl)
}

// ShowEvents makes the filter see user control messages too. It must pass them.
func (f *Follower) ShowEvents() { f.events = true }

// release forgets a chunk stream's current message.
func (f *Follower) release(cs *chunkStream) {
	switch {
	case cs.held:
		f.holding--
	case cs.message.Body != nil:
		f.copied -= cs.length
	}
	cs.received = 0
	cs.message.Body = nil
	cs.held = false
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
	if cs := f.current; !f.isHeld(cs.message.Type) {
		if cs.held {
			f.show(cs, held[cs.offset:])
		} else if cs.message.Body != nil && f.observe != nil {
			f.observe(cs.message, cs.length)
		}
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
	case m.Type == TypeWindowAckSize:
		f.acks.window = uint64(binary.BigEndian.Uint32(m.Body))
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

// Finish makes Follow stop as soon as it is [Follower.AtBoundary].
func (f *Follower) Finish() { f.closing = true }

// AtBoundary reports whether every message that has begun is complete.
func (f *Follower) AtBoundary() bool {
	return f.left == 0 && !slices.ContainsFunc(f.chunks.streams, func(cs chunkStream) bool { return cs.received > 0 })
}

// ChunkSize returns the sender's chunk size.
func (f *Follower) ChunkSize() int { return f.chunks.size }
