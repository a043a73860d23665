package splice

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/ts"
)

// maxUnit bounds the bytes of one PES packet.
const maxUnit = 8 << 20

var (
	errNotTS   = errors.New("body is not MPEG-TS")
	errLongPES = errors.New("PES packet is too long")
)

// TSSplitter splits MPEG-TS into messages: one for each PAT, PMT, PES packet and SCTE-35 cue.
type TSSplitter struct {
	pmt   int    // its PID, -1: unknown
	video int    // PID; -1: no video
	codec string // of the video
	media []int  // PIDs of picture and sound
	ticks uint64 // unwrapped time of their last unit

	// The current unit.
	typ     uint8
	at      uint64 // ticks
	size    int    // bytes scanned
	missing int    // bytes of payload
	finder  codec.KeyFrameFinder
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
		case len(rest) > 0 && rest[0] != ts.SyncByte:
			return m, 0, errNotTS
		case t.size > maxUnit:
			return m, 0, errLongPES
		case len(rest) < ts.PacketSize:
			return m, 0, nil
		case t.size == 0:
			t.begin(rest[:ts.PacketSize])
		case t.startsMessage(rest[:ts.PacketSize]):
			whole = true
			continue
		}
		if ts.PID(rest) == ts.PID(b) {
			t.add(rest[:ts.PacketSize])
		}
		t.size += ts.PacketSize
		whole = t.missing <= 0
	}
	size = t.size
	t.size = 0
	return Message{Type: t.typ, Timestamp: uint32(t.at / ts.TicksPerMS), Data: b[:size]}, size, nil
}

// begin reads the first packet of a unit.
func (t *TSSplitter) begin(p []byte) {
	const lengthEnd = 6 // in a PES header
	t.missing = math.MaxInt
	t.at = t.ticks
	pid := ts.PID(p)
	payload := ts.Payload(p)
	switch {
	case !t.startsMessage(p):
		t.typ = tsLoose
		t.missing = 0
	case pid == 0:
		t.typ = tsTables
		t.missing = 0
		t.pmt = ts.FirstProgram(payload)
	case pid == t.pmt:
		t.typ = tsTables
		t.readProgram(ts.StreamList(payload))
		if ts.Section(payload) != nil {
			t.missing = 0
		}
	case ts.CueSize(p) > 0:
		t.typ = tsData
		t.missing = ts.CueSize(p)
	default:
		t.typ = t.kindOf(p, pid)
		t.finder = codec.KeyFrameFinder{Codec: t.codec}
		t.advance(payload)
		if len(payload) >= lengthEnd && payload[4]|payload[5] != 0 {
			t.missing = lengthEnd + int(binary.BigEndian.Uint16(payload[4:]))
		}
	}
}

// readProgram takes the streams of a PMT. If it knows none of their codecs, the first one has to steer the clock.
func (t *TSSplitter) readProgram(list []byte) {
	t.video, t.codec = ts.FirstVideo(list)

	t.media = t.media[:0]
	for s := range ts.Streams(list) {
		if s.Codec != "" {
			t.media = append(t.media, s.PID)
		}
	}

	for s := range ts.Streams(list) {
		if len(t.media) == 0 {
			t.media = append(t.media, s.PID)
		}
	}
}

func (t *TSSplitter) add(p []byte) {
	t.missing -= len(ts.Payload(p))
	if t.typ != tsVideo {
		return
	}
	isKey, _ := t.finder.Read(ts.Elementary(p))
	if isKey {
		t.typ = tsKeyFrame
	}
}

// startsMessage reports whether a packet starts a message. Further tables have no timestamp
// and stay in the current one.
func (t *TSSplitter) startsMessage(p []byte) bool {
	if !ts.StartsUnit(p) {
		return false
	}
	pid := ts.PID(p)
	return pid == 0 || pid == t.pmt || ts.StreamID(p) != 0 || ts.CueSize(p) > 0
}

func (t *TSSplitter) kindOf(p []byte, pid int) uint8 {
	randomAccess := ts.IsRandomAccess(p)
	isBesideVideo := t.video >= 0 && pid != t.video
	isFurtherSound := t.video < 0 && slices.Index(t.media, pid) > 0
	isMedia := slices.Contains(t.media, pid) || ts.StartsVideo(p) || ts.StartsAudio(p)

	switch {
	case !isMedia:
		return tsData
	case t.pmt < 0 || isBesideVideo || isFurtherSound:
		return tsOther
	case randomAccess || t.video < 0:
		return tsKeyFrame
	default:
		return tsVideo
	}
}

// advance takes the time from a PES header.
func (t *TSSplitter) advance(pes []byte) {
	stamps := ts.Stamps(pes)
	if len(stamps) == 0 {
		return
	}
	step := (ts.ReadStamp(stamps[len(stamps)-ts.StampSize:]) - t.ticks) % ts.ClockWrap
	if step >= ts.ClockWrap/2 { // backwards: audio may lag a little
		step -= ts.ClockWrap
	}
	t.at = t.ticks + step
	if int64(t.at) < 0 {
		t.at += ts.ClockWrap
	}
	if t.typ != tsData {
		t.ticks = t.at
	}
}
