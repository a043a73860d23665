package edge

import (
	"bufio"
	"bytes"
	"errors"
	"io"
)

// MPEG-TS (ISO 13818-1, section 2.4.3).
const (
	tsPacket   = 188 // bytes
	tsSync     = 0x47
	maxUnit    = 8 << 20 // bytes of one PES packet
	ticksPerMS = 90      // 90 kHz
	clockWrap  = 1 << 33 // where the clock wraps
)

var (
	errNotTS   = errors.New("body is not MPEG-TS")
	errLongPES = errors.New("PES packet is too long")
)

// TSReader splits MPEG-TS into messages: one for the tables and one for each PES packet. A message
// is complete only when the next one starts.
type TSReader struct {
	r *bufio.Reader

	pat   []byte     // until the PMT comes
	pmt   int        // its PID, -1: unknown
	video int        // PID; -1: no video
	codec uint8      // its stream type
	scan  nalScanner // of the current unit
	ticks uint64     // unwrapped time of the last unit
	unit  Message
}

// NewTSReader returns a reader.
func NewTSReader(r io.Reader) *TSReader {
	return &TSReader{r: bufio.NewReaderSize(r, 64<<10), pmt: -1, video: -1}
}

// Next returns the next message.
func (t *TSReader) Next() (Message, error) {
	for {
		p, err := t.r.Peek(tsPacket)
		if err != nil {
			if errors.Is(err, io.EOF) && len(p) > 0 {
				err = io.ErrUnexpectedEOF
			}
			return Message{}, err
		}
		if p[0] != tsSync {
			return Message{}, errNotTS
		}
		if t.startsMessage(p) && len(t.unit.Data) > 0 {
			whole := t.unit
			t.unit = Message{}
			return whole, nil // the next call reads this packet again
		}
		if err := t.addPacket(p); err != nil {
			return Message{}, err
		}
		_, _ = t.r.Discard(tsPacket) // it was peeked
	}
}

func (t *TSReader) addPacket(p []byte) error {
	if len(t.unit.Data)+len(p) > maxUnit {
		return errLongPES
	}
	pid := pidOf(p)
	switch {
	case !t.startsMessage(p):
		if len(t.unit.Data) == 0 {
			return nil // we missed the start of this unit
		}
	case pid == 0:
		t.pmt = firstProgram(payloadOf(p))
		t.pat = append([]byte(nil), p...)
		return nil // the PMT follows
	case pid == t.pmt:
		t.video, t.codec = videoPID(payloadOf(p))
		t.unit = Message{Type: tsTables, Data: t.pat}
		t.pat = nil
	default:
		t.unit.Type = t.kindOf(p, pid)
		t.scan = nalScanner{codec: t.codec}
		t.advance(payloadOf(p))
	}
	if t.unit.Type == tsVideo && pid == t.video && t.scan.findsKeyFrame(elementaryOf(p)) {
		t.unit.Type = tsKeyFrame
	}
	t.unit.Timestamp = uint32(t.ticks / ticksPerMS)
	t.unit.Data = append(t.unit.Data, p...)
	return nil
}

// startsMessage reports whether a packet starts a message. Tables other than PAT and PMT have no timestamp
// and stay in the current one.
func (t *TSReader) startsMessage(p []byte) bool {
	if !startsUnit(p) {
		return false
	}
	pid := pidOf(p)
	return pid == 0 || pid == t.pmt || bytes.HasPrefix(payloadOf(p), []byte{0, 0, 1})
}

func (t *TSReader) kindOf(p []byte, pid int) uint8 {
	randomAccess := p[3]&0x20 != 0 && p[4] > 0 && p[5]&0x40 != 0
	switch {
	case t.pmt < 0 || pid != t.video && t.video >= 0:
		return tsOther
	case randomAccess || t.video < 0:
		return tsKeyFrame
	default:
		return tsVideo
	}
}

// advance takes the time from a PES header.
func (t *TSReader) advance(pes []byte) {
	stamps := stampsOf(pes)
	if len(stamps) == 0 {
		return
	}
	step := (readStamp(stamps[len(stamps)-1]) - t.ticks) % clockWrap
	if step >= clockWrap/2 { // backwards: audio may lag a little
		step -= clockWrap
	}
	if t.ticks += step; int64(t.ticks) < 0 {
		t.ticks += clockWrap
	}
}

func startsUnit(p []byte) bool { return p[1]&0x40 != 0 }

func pidOf(p []byte) int { return int(p[1]&0x1f)<<8 | int(p[2]) }

// payloadOf returns nil for a malformed packet.
func payloadOf(p []byte) []byte {
	const head = 4
	from := head
	if p[3]&0x20 != 0 {
		from += 1 + int(p[4])
	}
	if p[3]&0x10 == 0 || from >= len(p) {
		return nil
	}
	return p[from:]
}

// section returns a table's bytes between its length and its CRC (section 2.4.4).
func section(payload []byte) []byte {
	const crc = 4
	if len(payload) == 0 || len(payload) < 1+int(payload[0])+3 {
		return nil
	}
	table := payload[1+int(payload[0]):]
	length := int(table[1]&0x0f)<<8 | int(table[2])
	if length < crc || len(table) < 3+length {
		return nil
	}
	return table[3 : 3+length-crc]
}

// firstProgram returns the PID of the first program's PMT, -1 if there is none.
func firstProgram(payload []byte) int {
	const head, entry = 5, 4
	table := section(payload)
	for at := head; at+entry <= len(table); at += entry {
		if program := int(table[at])<<8 | int(table[at+1]); program != 0 {
			return int(table[at+2]&0x1f)<<8 | int(table[at+3])
		}
	}
	return -1
}

// videoPID returns the first video PID in a PMT, or -1, and its stream type.
func videoPID(payload []byte) (pid int, streamType uint8) {
	const head, entry = 9, 5
	table := section(payload)
	if len(table) < head {
		return -1, 0
	}
	at := head + int(table[7]&0x0f)<<8 + int(table[8])
	for at+entry <= len(table) {
		switch table[at] {
		case 0x01, 0x02, 0x10, 0x33, streamAVC, streamHEVC: // MPEG-1, MPEG-2, MPEG-4, VVC
			return int(table[at+1]&0x1f)<<8 | int(table[at+2]), table[at]
		}
		at += entry + int(table[at+3]&0x0f)<<8 + int(table[at+4])
	}
	return -1, 0
}

// pesHeader is the fixed part of a PES header. Its last byte is the length of the rest.
const pesHeader = 9

// elementaryOf returns a packet's payload without the PES header.
func elementaryOf(p []byte) []byte {
	payload := payloadOf(p)
	if startsUnit(p) && len(payload) >= pesHeader {
		return payload[min(pesHeader+int(payload[pesHeader-1]), len(payload)):]
	}
	return payload
}

// stampsOf returns the PTS and DTS fields that a PES packet has (section 2.4.3.6).
func stampsOf(pes []byte) [][]byte {
	const size = 5
	if len(pes) < pesHeader || pes[0] != 0 || pes[1] != 0 || pes[2] != 1 {
		return nil
	}
	var found [][]byte
	for at := pesHeader; len(found) < int(pes[7]>>6)-1 && at+size <= len(pes); at += size {
		found = append(found, pes[at:at+size])
	}
	return found
}

func readStamp(b []byte) uint64 {
	return uint64(b[0]>>1&7)<<30 | uint64(b[1])<<22 | uint64(b[2]>>1)<<15 | uint64(b[3])<<7 | uint64(b[4]>>1)
}

func writeStamp(b []byte, ticks uint64) {
	ticks %= clockWrap
	b[0] = b[0]&0xf1 | byte(ticks>>30)<<1
	b[1] = byte(ticks >> 22)
	b[2] = byte(ticks>>15)<<1 | 1
	b[3] = byte(ticks >> 7)
	b[4] = byte(ticks)<<1 | 1
}
