package mediatest

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
)

// The pattern's timing: every frameGap a video frame, every keyGap-th of them a
// keyframe, unless its Group says otherwise.
const (
	frameGap = 40 // ms
	keyGap   = 25 // frames
)

// Pattern is a synthetic stream that cannot be decoded. Each frame carries the stream's name, a
// sequence number and a checksum, so tests detect misrouted, lost and corrupt frames.
type Pattern struct {
	Group uint32 // frames from one key frame to the next; 0: keyGap

	name string
	next uint32
}

// NewPattern returns the stream of that name, from its first frame.
func NewPattern(name string) *Pattern { return &Pattern{name: name} }

// Head returns what comes before the first frame: metadata and both sequence
// headers.
func (p *Pattern) Head() []Tag {
	meta, err := amf0.Data{"onMetaData", amf0.ECMAArray{
		{Key: "width", Value: 320.0},
		{Key: "height", Value: 240.0},
		{Key: "videocodecid", Value: 7.0},
		{Key: "audiocodecid", Value: 10.0},
		{Key: "title", Value: p.name},
	}}.Marshal()
	if err != nil {
		panic(fmt.Sprintf("marshal metadata: %v", err))
	}
	return []Tag{
		{Type: TypeData, Data: meta},
		// Baseline 3.0, 320x240: an SPS and a PPS that origins can parse.
		{Type: TypeVideo, Data: []byte{
			0x17, 0, 0, 0, 0, 1, 0x42, 0xc0, 0x1e, 0xff,
			0xe1, 0, 10, 0x67, 0x42, 0xc0, 0x1e, 0xda, 0x05, 0x07, 0xe8, 0x40, 0x00,
			1, 0, 4, 0x68, 0xce, 0x3c, 0x80,
		}},
		{Type: TypeAudio, Data: []byte{0xaf, 0, 0x12, 0x10}}, // AAC-LC 44.1 kHz stereo
	}
}

// Next returns the next frame.
func (p *Pattern) Next() Tag {
	n := p.next
	p.next++
	kind := byte(0x27)
	if n%cmp.Or(p.Group, keyGap) == 0 {
		kind = 0x17
	}
	nal := []byte{0x41}
	if kind == 0x17 {
		nal[0] = 0x65
	}
	nal = binary.BigEndian.AppendUint32(nal, n)
	nal = append(nal, byte(len(p.name)))
	nal = append(nal, p.name...)
	nal = binary.BigEndian.AppendUint32(nal, checksum(nal))
	data := []byte{kind, 1, 0, 0, 0}
	data = binary.BigEndian.AppendUint32(data, uint32(len(nal)))
	return Tag{Type: TypeVideo, Timestamp: n * frameGap, Data: append(data, nal...)}
}

// Skip drops the frames for a duration d, as a disconnected encoder does.
func (p *Pattern) Skip(d time.Duration) { p.next += uint32(d.Milliseconds() / frameGap) }

func checksum(b []byte) uint32 {
	h := fnv.New32a()
	_, _ = h.Write(b)
	return h.Sum32() | 0x01010101 // no start code or emulation byte inside
}

const lengthSize = 4 // bytes before each NAL unit

// skipParameterSets drops the SPS and PPS that a channel puts before each key frame.
func skipParameterSets(units []byte) []byte {
	for len(units) > lengthSize && (units[lengthSize] == 0x67 || units[lengthSize] == 0x68) {
		size := uint64(binary.BigEndian.Uint32(units))
		units = units[min(lengthSize+size, uint64(len(units))):]
	}

	return units
}

// PatternFrame returns the stream and number that a frame of a Pattern carries;
// ok is false for any other tag and for a frame with a changed byte.
func PatternFrame(t Tag) (name string, number uint32, ok bool) {
	const head = 5 // FLV video header
	if t.Type != TypeVideo || len(t.Data) < head || t.Data[1] != 1 {
		return "", 0, false
	}

	units := skipParameterSets(t.Data[head:])
	if len(units) < lengthSize+10 {
		return "", 0, false
	}

	nal := units[lengthSize:]
	size := int(nal[5])
	if len(nal) != 6+size+4 {
		return "", 0, false
	}
	sum := binary.BigEndian.AppendUint32(nil, checksum(nal[:6+size]))
	if !bytes.Equal(sum, nal[6+size:]) {
		return "", 0, false
	}
	return string(nal[6 : 6+size]), binary.BigEndian.Uint32(nal[1:]), true
}
