package camera

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

const (
	maxPicture = 8 << 20 // bytes
	maxReorder = 4       // pictures, unless the SPS announces more
)

// decoder returns the NAL units or the frames of sound that a packet completes.
type decoder interface {
	Decode(packet *rtp.Packet) ([][]byte, error)
}

// video is a track of H.264 (RFC 6184) or H.265 (RFC 7798).
type video struct {
	line    *timeline
	decoder decoder
	sets    parameterSets
	order   decodingOrder
	next    picture
}

// picture collects the NAL units that have one timestamp.
type picture struct {
	stamp    uint32
	units    [][]byte
	size     int // bytes, with their lengths
	hasSlice bool
	isKey    bool
}

func newH264(f *format.H264, line *timeline) (track, error) {
	d, err := f.CreateDecoder()
	return newVideo(codec.H264, d, line, f.SPS, f.PPS), err
}

func newH265(f *format.H265, line *timeline) (track, error) {
	d, err := f.CreateDecoder()
	return newVideo(codec.H265, d, line, f.VPS, f.SPS, f.PPS), err
}

func newVideo(name string, d decoder, line *timeline, announced ...[]byte) *video {
	line.video.rate = 90_000

	v := &video{line: line, decoder: d, sets: parameterSets{codec: name}}
	for _, unit := range announced {
		v.sets.read(unit)
	}

	return v
}

// read finds the end of a picture itself. Some cameras never set the marker, and some also set it on
// parameter sets.
func (v *video) read(packet *rtp.Packet, now time.Time) (messages []splice.Message) {
	if packet.Timestamp != v.next.stamp {
		messages = v.finish(messages, now)
		v.next.stamp = packet.Timestamp
	}

	isLast := packet.Marker
	packet.Marker = true // the decoder then holds nothing back
	units, _ := v.decoder.Decode(packet)
	for _, unit := range units {
		v.add(unit)
	}

	if isLast {
		return v.finish(messages, now)
	}
	return messages
}

func (v *video) add(unit []byte) {
	if len(unit) < 2 { // the end of a sequence
		return
	}
	v.sets.read(unit)

	role := codec.UnitOf(v.sets.codec, unit)
	isRecoveryPoint := role == codec.OpenGOP && v.sets.codec == codec.H264

	p := &v.next
	p.units = append(p.units, unit)
	p.size += codec.LengthSize + len(unit)
	p.isKey = p.isKey || role.IsKey()
	p.hasSlice = p.hasSlice || (role.IsDecisive() && !isRecoveryPoint)

	if p.size > maxPicture {
		*p = picture{}
	}
}

// finish appends the picture, after a header if the parameter sets are new.
func (v *video) finish(messages []splice.Message, now time.Time) []splice.Message {
	p := v.next
	if !p.hasSlice {
		return messages
	}
	v.next = picture{}

	var header []byte
	kind := tag.Frame
	if p.isKey {
		kind = tag.KeyFrame
		header = v.sets.newHeader()
	}

	shown := v.line.timeOf(&v.line.video, p.stamp, now)
	decoded := v.order.timeOf(shown, v.sets.reorder)
	v.line.observe(&v.line.video, decoded, now)

	if p.isKey && v.sets.header == nil { // no player could start here
		return messages
	}
	if header != nil {
		messages = append(messages, splice.Message{Type: splice.Video, Timestamp: millis(decoded), Data: header})
	}

	delay := max(int32(millis(shown)-millis(decoded)), 0)
	data := slices.Grow(tag.Head(v.sets.codec, kind, delay), p.size)
	for _, unit := range p.units {
		data = binary.BigEndian.AppendUint32(data, uint32(len(unit)))
		data = append(data, unit...)
	}

	return append(messages, splice.Message{Type: splice.Video, Timestamp: millis(decoded), Data: data})
}

// decodingOrder derives the decoding times that FLV needs and RTP lacks. They are the presentation times,
// sorted, and late by as many pictures as the encoder reorders. It reads no slice, so no camera's way to
// number its pictures can make it fail.
type decodingOrder struct {
	depth   int             // pictures
	waiting []time.Duration // presentation times, sorted
	taken   time.Duration   // the last of those
	last    time.Duration   // result
}

// timeOf returns rising times. announced is the depth in the SPS, which H.264 may leave out.
func (o *decodingOrder) timeOf(shown time.Duration, announced int) time.Duration {
	if shown < o.taken && o.depth < maxReorder {
		o.depth++
	}
	o.depth = max(o.depth, announced)

	if o.last == 0 {
		o.last = shown - time.Duration(o.depth+1)*time.Millisecond
	}

	o.waiting = append(o.waiting, shown)
	slices.Sort(o.waiting)
	if len(o.waiting) > o.depth {
		o.taken = o.waiting[0]
		o.waiting = slices.Delete(o.waiting, 0, 1)
	}

	o.last = max(o.taken, o.last+time.Millisecond)
	return o.last
}
