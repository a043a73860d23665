package splice

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
)

var (
	errNotTS   = errors.New("body is not MPEG-TS")
	errLongPES = errors.New("PES packet is too long")
)

// TSSplitter splits MPEG-TS into messages: one for each PAT, PMT and PES packet.
type TSSplitter struct {
	pmt   int    // its PID, -1: unknown
	video int    // PID; -1: no video
	codec uint8  // its stream type
	ticks uint64 // unwrapped time of the last unit

	// The current unit.
	typ     uint8
	size    int // bytes scanned
	missing int // bytes of payload
	scan    nalScanner
}

// NewTSSplitter returns a splitter.
func NewTSSplitter() *TSSplitter { return &TSSplitter{pmt: -1, video: -1} }

// Split returns the message at the start of b, which it refers to, and its size. With size 0 the
// message is incomplete, and the next call must bring the same bytes and more. A PES packet without
// a length is complete only when the next one starts.
func (t *TSSplitter) Split(b []byte) (m Message, size int, err error) {
	for whole := false; !whole; {
		rest := b[t.size:]
		switch {
		case len(rest) > 0 && rest[0] != tsSync:
			return m, 0, errNotTS
		case t.size > maxUnit:
			return m, 0, errLongPES
		case len(rest) < tsPacket:
			return m, 0, nil
		case t.size == 0:
			t.begin(rest[:tsPacket])
		case t.startsMessage(rest[:tsPacket]):
			whole = true
			continue
		}
		if pidOf(rest) == pidOf(b) {
			t.add(rest[:tsPacket])
		}
		t.size += tsPacket
		whole = t.missing <= 0
	}
	size = t.size
	t.size = 0
	return Message{Type: t.typ, Timestamp: uint32(t.ticks / ticksPerMS), Data: b[:size]}, size, nil
}

// begin reads the first packet of a unit.
func (t *TSSplitter) begin(p []byte) {
	const lengthEnd = 6 // in a PES header
	t.missing = math.MaxInt
	pid := pidOf(p)
	payload := payloadOf(p)
	switch {
	case !t.startsMessage(p):
		t.typ = tsLoose
		t.missing = 0
	case pid == 0:
		t.typ = tsTables
		t.missing = 0
		t.pmt = firstProgram(payload)
	case pid == t.pmt:
		t.typ = tsTables
		t.video, t.codec = videoPID(streamsOf(payload))
		if section(payload) != nil {
			t.missing = 0
		}
	default:
		t.typ = t.kindOf(p, pid)
		t.scan = nalScanner{codec: t.codec}
		t.advance(payload)
		if len(payload) >= lengthEnd && payload[4]|payload[5] != 0 {
			t.missing = lengthEnd + int(binary.BigEndian.Uint16(payload[4:]))
		}
	}
}

func (t *TSSplitter) add(p []byte) {
	t.missing -= len(payloadOf(p))
	if t.typ != tsVideo || t.scan.done {
		return
	}
	isKey := t.scan.findsKeyFrame(elementaryOf(p))
	if isKey {
		t.typ = tsKeyFrame
	}
}

// startsMessage reports whether a packet starts a message. Tables other than PAT and PMT have no timestamp
// and stay in the current one.
func (t *TSSplitter) startsMessage(p []byte) bool {
	if !startsUnit(p) {
		return false
	}
	pid := pidOf(p)
	return pid == 0 || pid == t.pmt || bytes.HasPrefix(payloadOf(p), []byte{0, 0, 1})
}

func (t *TSSplitter) kindOf(p []byte, pid int) uint8 {
	randomAccess := isRandomAccess(p)
	isBesideVideo := t.video >= 0 && pid != t.video
	switch {
	case t.pmt < 0 || isBesideVideo:
		return tsOther
	case randomAccess || t.video < 0:
		return tsKeyFrame
	default:
		return tsVideo
	}
}

// advance takes the time from a PES header.
func (t *TSSplitter) advance(pes []byte) {
	stamps := stampsOf(pes)
	if len(stamps) == 0 {
		return
	}
	step := (readStamp(stamps[len(stamps)-stampSize:]) - t.ticks) % clockWrap
	if step >= clockWrap/2 { // backwards: audio may lag a little
		step -= clockWrap
	}
	t.ticks += step
	if int64(t.ticks) < 0 {
		t.ticks += clockWrap
	}
}
