package camera

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/bits"
	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/transport/rtspwire"
)

const g711Rate = 8000 // Hz; FLV has no other

// audio is a track of AAC (RFC 3640) or G.711 (RFC 3551, section 4.5.14). Its clock counts samples, whatever
// rate the description names.
type audio struct {
	out    *output
	rate   int    // Hz
	head   []byte // of each frame's message
	header []byte // nil for G.711

	sizeBits, indexBits int    // of the header of each frame of AAC
	fragments           []byte // of one frame of AAC

	lastStamp  uint32 // as the camera sent it
	lastLength uint32 // samples in that packet
	stamp      uint32 // the repaired one
	wasRegular bool   // the step to that packet
}

// newAAC returns nil unless the parameters have a valid configuration.
func newAAC(out *output, fmtp map[string]string) depacketizer {
	var config mpeg4audio.AudioSpecificConfig
	encoded, _ := hex.DecodeString(fmtp["config"]) // what comes before a fault may suffice
	sizeBits := cmp.Or(rtspwire.Number(fmtp["sizelength"]), 13)
	if config.Unmarshal(encoded) != nil || sizeBits > 16 {
		return nil
	}

	a := newAACOf(out, config)
	if a == nil {
		return nil
	}

	a.sizeBits = sizeBits
	a.indexBits = rtspwire.Number(cmp.Or(fmtp["indexlength"], fmtp["indexdeltalength"]))
	return a
}

// newAACOf returns nil for a configuration that is not valid.
func newAACOf(out *output, config mpeg4audio.AudioSpecificConfig) *audio {
	encoded, err := config.Marshal()
	if err != nil || config.SampleRate <= 0 {
		return nil
	}

	header := append(tag.Head(codec.AAC, tag.Header, 0), encoded...)
	return &audio{out: out, rate: config.SampleRate, head: tag.Head(codec.AAC, tag.Frame, 0), header: header}
}

func newG711(out *output, name string) *audio {
	const aLaw, muLaw = 0x72, 0x82 // FLV 10.1, annex E.4.2.1

	if name == "PCMU" {
		return &audio{out: out, rate: g711Rate, head: []byte{muLaw}}
	}
	return &audio{out: out, rate: g711Rate, head: []byte{aLaw}}
}

func (a *audio) announcement() []byte {
	if a.header == nil {
		return slices.Concat(a.head, []byte{0})
	}
	return a.header
}

func (a *audio) read(p packet) {
	if a.header == nil {
		a.write([][]byte{p.payload}, len(p.payload), p.stamp)
	} else {
		a.write(a.framesOf(p), mpeg4audio.SamplesPerAccessUnit, p.stamp)
	}
}

// framesOf returns the frames of AAC that a packet completes (RFC 3640, section 3.2).
func (a *audio) framesOf(p packet) (frames [][]byte) {
	if len(p.payload) < 2 {
		return nil
	}
	if isADTS(p.payload) { // some cameras send no other headers
		return withoutADTS(p.payload)
	}

	headerBits := int(binary.BigEndian.Uint16(p.payload))
	headers := p.payload[2:]
	data := headers[min((headerBits+7)/8, len(headers)):]

	for at := 0; at+a.sizeBits <= headerBits && len(data) > 0; at += a.indexBits {
		size, _ := bits.ReadBits(headers, &at, a.sizeBits) // data follows the headers, so they are whole
		if int(size) > len(data) {
			return append(frames, a.join(data, int(size), p)...)
		}

		frames = append(frames, withoutADTS(data[:size])...)
		data = data[size:]
	}

	a.fragments = nil
	return frames
}

// join takes a fragment of a frame with a size, and returns the frame when it is whole.
func (a *audio) join(fragment []byte, size int, p packet) (frames [][]byte) {
	a.fragments = append(a.fragments, fragment...)
	if len(a.fragments) == size {
		frames = withoutADTS(a.fragments)
	}
	if len(a.fragments) >= size || p.isMarked {
		a.fragments = nil
	}

	return frames
}

// isADTS looks for the sync word, with which no frame and no length of headers starts.
func isADTS(b []byte) bool { return len(b) > 1 && b[0] == 0xff && b[1]>>4 == 0xf }

// withoutADTS removes the headers that some cameras leave on their frames.
func withoutADTS(frame []byte) (frames [][]byte) {
	if len(frame) > 0 && !isADTS(frame) {
		return [][]byte{frame}
	}

	var packets mpeg4audio.ADTSPackets
	_ = packets.Unmarshal(frame) // it keeps those before a fault

	for _, p := range packets {
		frames = append(frames, p.AU)
	}
	return frames
}

// write takes the frames of one packet, and the samples in each.
func (a *audio) write(frames [][]byte, samples int, stamp uint32) {
	line := &a.out.timeline
	if len(frames) == 0 {
		return
	}

	line.audio.rate = a.rate
	stamp = a.repair(stamp, uint32(len(frames)*samples))

	for i, frame := range frames {
		line.observe(&line.audio, line.timeOf(&line.audio, stamp+uint32(i*samples), a.out.now), a.out.now)
		at := line.audio.position()                                         // after any set-back
		if at < line.soundEnd || line.hasWrongSound || !line.hasPicture() { // with sound first, the channel would start without a picture
			continue
		}

		if line.soundEnd == 0 && a.header != nil {
			a.out.write(splice.Audio, at, slices.Clone(a.header))
		}
		a.out.write(splice.Audio, at, slices.Concat(a.head, frame))
		line.soundEnd = at
	}
}

// repair returns a timestamp that counts samples. One step that differs from the samples before it is a gap.
// More in a row show a clock with another rate, or with jitter.
func (a *audio) repair(stamp, length uint32) uint32 {
	step := stamp - a.lastStamp
	isRegular := a.lastLength > 0 && step == a.lastLength
	if !isRegular && !a.wasRegular {
		step = a.lastLength
	}

	a.stamp += step
	a.lastStamp = stamp
	a.lastLength = length
	a.wasRegular = isRegular

	return a.stamp
}
