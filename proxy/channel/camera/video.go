package camera

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"iter"
	"slices"
	"strings"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/transport/rtspwire"
)

const (
	maxPicture = 8 << 20 // bytes
	maxReorder = 4       // pictures, unless the SPS announces more

	// calmTime is how long a precaution must have been needless before it ends.
	calmTime = 10 * time.Second
)

// video is a track of H.264 or H.265. It joins NAL units into pictures, and units.go takes them out of packets.
type video struct {
	out   *output
	sets  parameterSets
	order decodingOrder
	shown time.Duration // of the last picture
	next  picture

	furtherSets []byte // of the description, with their lengths; nil once the stream has its own

	fragments      []byte // of one NAL unit
	fragmentsStamp uint32

	trustsMarker bool      // RTP's marker has come at the end of a picture
	wrongMarkAt  time.Time // when it last came within one; zero once that is forgotten
	hasBSlices   bool      // of H.264, since the last key frame
	hasKeyFrames bool      // the stream has shown a proper one
}

// picture collects the NAL units of one access unit.
type picture struct {
	stamp    uint32    // of its first slice; that of the last picture until then
	data     []byte    // units with their lengths
	arrived  time.Time // its last slice
	hasSlice bool
	isKey    bool
	isMarked bool
}

func newVideo(out *output, name string, f format) *video {
	_, rate, _ := f.split()
	out.video.rate = cmp.Or(rate, 90_000)
	v := &video{out: out, sets: parameterSets{codec: name}}

	fmtp := rtspwire.Parameters(f.fmtp)
	for _, key := range []string{"sprop-vps", "sprop-sps", "sprop-parameter-sets", "sprop-pps"} {
		for text := range strings.SplitSeq(fmtp[key], ",") {
			for unit := range unitsOf(decodeBase64(text)) {
				v.announce(unit)
			}
		}
	}

	return v
}

// announce takes a parameter set of the description. The header has room for only one PPS.
func (v *video) announce(unit []byte) {
	earlier := v.sets.pps
	v.sets.read(unit)

	if earlier != nil && !bytes.Equal(earlier, v.sets.pps) && len(v.furtherSets) < codec.MaxHeader {
		v.furtherSets = codec.AppendUnit(v.furtherSets, earlier)
	}
}

// decodeBase64 needs no padding, and returns what comes before a fault.
func decodeBase64(text string) []byte {
	b, _ := base64.RawStdEncoding.DecodeString(strings.Trim(text, `= "`))
	return b
}

const startCode = "\x00\x00\x01"

// unitsOf yields one NAL unit, or several with start codes between them, as some cameras send them.
func unitsOf(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for unit := range bytes.SplitSeq(b, []byte(startCode)) {
			if !yield(bytes.TrimRight(unit, "\x00")) {
				return
			}
		}
	}
}

func (v *video) addUnits(b []byte, stamp uint32) {
	for unit := range unitsOf(b) {
		if v.isForDecoder(unit) {
			v.add(unit, stamp)
		}
	}
}

// add finds the start of a picture in the units themselves (H.264, section 7.4.1.2.3). Some cameras never set the
// marker, some set it on each unit, and some give each unit a timestamp of its own.
func (v *video) add(unit []byte, stamp uint32) {
	role := codec.UnitOf(v.sets.codec, unit)
	isRecoveryPoint := role == codec.OpenGOP && v.sets.codec == codec.H264
	isSlice := role.IsDecisive() && !isRecoveryPoint
	isFurtherSlice := isSlice && !v.isFirstSlice(unit)

	p := &v.next
	switch {
	case isFurtherSlice && !p.hasSlice: // its picture is gone
		if stamp == p.stamp {
			v.wrongMarkAt = v.out.now
		}
		return
	case isFurtherSlice:
		if p.isMarked {
			v.wrongMarkAt = v.out.now
		}
	case stamp != p.stamp, p.isMarked:
		v.trustsMarker = v.trustsMarker || p.isMarked
		v.finish()
	}

	v.sets.read(unit)
	v.hasKeyFrames = v.hasKeyFrames || role.IsKey()

	if role == codec.SPS {
		v.furtherSets = nil
	}
	if role == codec.IDR && !p.hasSlice {
		p.data = append(p.data, v.furtherSets...)
	}

	if isSlice && !p.hasSlice {
		p.stamp = stamp
		p.hasSlice = true
		p.isKey = p.isKey || (!v.hasKeyFrames && v.isIntraSlice(unit))
	}
	if isSlice {
		p.arrived = v.out.now
		v.out.begin(p.arrived)
		v.hasBSlices = v.hasBSlices || v.isBSlice(unit)
	}
	p.isKey = p.isKey || role.IsKey()
	p.data = codec.AppendUnit(p.data, unit)

	if len(p.data) > maxPicture {
		*p = picture{}
	}
}

// mark takes RTP's marker. Where that is reliable, a picture need not wait for the next one.
func (v *video) mark() {
	v.next.isMarked = v.next.hasSlice
	if v.trustsMarker && v.wrongMarkAt.IsZero() {
		v.finish()
	}
}

// isFirstSlice reads first_mb_in_slice, or first_slice_segment_in_pic_flag. Either starts with a 1 there.
func (v *video) isFirstSlice(unit []byte) bool {
	if v.sets.codec == codec.H264 {
		return unit[1]>>7 == 1
	}
	return len(unit) > 2 && unit[2]>>7 == 1
}

// isIntraSlice reports whether a first slice of H.264 has slice_type 2 or 7. Some cameras send no other key frames.
func (v *video) isIntraSlice(unit []byte) bool {
	return v.sets.codec == codec.H264 && (unit[1]>>4 == 0b1_011 || unit[1] == 0b1_0001000)
}

// isBSlice reports whether a first slice of H.264 has slice_type 1 or 6.
func (v *video) isBSlice(unit []byte) bool {
	return v.sets.codec == codec.H264 && (unit[1]>>4 == 0b1_010 || unit[1]>>2 == 0b1_00111)
}

// finish writes the picture, after a header if the parameter sets are new.
func (v *video) finish() {
	p := v.next
	if !p.hasSlice {
		return
	}
	v.next = picture{stamp: p.stamp, data: p.data[:0]}

	var header []byte
	kind := tag.Frame
	if p.isKey {
		kind = tag.KeyFrame
		header = v.sets.newHeader()
		v.endPrecautions()
	}

	line := &v.out.timeline
	shown := line.timeOf(&line.video, p.stamp, p.arrived)
	if !v.hasBSlices && v.sets.reorder == 0 { // a step back is then jitter, for which MediaMTX cuts its viewers
		shown = max(shown, v.shown+time.Millisecond)
	}
	v.shown = shown

	decoded := v.order.timeOf(shown, v.sets.reorder)
	line.observe(&line.video, decoded, p.arrived)

	if p.isKey && v.sets.header == nil { // no player could start here
		return
	}
	if header != nil {
		v.out.write(splice.Video, decoded, header)
	}

	delay := max(int32(millis(shown)-millis(decoded)), 0)
	v.out.write(splice.Video, decoded, slices.Concat(tag.Head(v.sets.codec, kind, delay), p.data))
}

// endPrecautions runs after a key frame, because some cameras cut no other picture into slices.
func (v *video) endPrecautions() {
	v.hasBSlices = false
	if v.out.now.Sub(v.wrongMarkAt) >= calmTime {
		v.wrongMarkAt = time.Time{}
	}
}

// decodingOrder derives the decoding times that FLV needs and RTP lacks. They are the presentation times,
// sorted, and late by as many pictures as the encoder reorders. It reads no slice, so no camera's way to
// number its pictures can make it fail.
type decodingOrder struct {
	depth   int             // pictures
	waiting []time.Duration // presentation times, sorted
	taken   time.Duration   // the last of those
	last    time.Duration   // result

	neededAt time.Duration // the result when a picture last needed the whole depth, or when that fell
}

// timeOf returns rising times. announced is the depth in the SPS, which H.264 may leave out.
func (o *decodingOrder) timeOf(shown time.Duration, announced int) time.Duration {
	if shown < o.taken && o.depth < maxReorder {
		o.depth++
	}

	if len(o.waiting) == 0 || shown < o.waiting[0] {
		o.neededAt = o.last
	} else if o.last-o.neededAt >= calmTime {
		o.neededAt = o.last
		o.depth--
	}
	o.depth = max(o.depth, announced)

	if o.last == 0 {
		o.last = shown - time.Duration(o.depth+1)*time.Millisecond
	}

	o.waiting = append(o.waiting, shown)
	slices.Sort(o.waiting)
	for len(o.waiting) > o.depth {
		o.taken = o.waiting[0]
		o.waiting = slices.Delete(o.waiting, 0, 1)
	}

	o.last = max(o.taken, o.last+time.Millisecond)
	return o.last
}
