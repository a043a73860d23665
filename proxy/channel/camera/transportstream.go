package camera

import (
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/ts"
)

// transportStream is a track of MPEG-TS (RFC 2250, section 2), as encoders and IPTV servers send it. It takes the
// first H.264 or H.265 and the first AAC of the first program.
type transportStream struct {
	out     *output
	pmt     int // PID
	video   *video
	audio   *audio // nil until a frame has shown its configuration
	picture pes
	sound   pes

	prefersH264 bool // to an earlier H.265
}

// pes collects one PES packet of a PID.
type pes struct {
	pid   int // 0 while it is unknown
	stamp uint32
	data  []byte
}

// read implements [depacketizer].
func (t *transportStream) read(p packet) {
	for b := range slices.Chunk(p.payload, ts.PacketSize) {
		if len(b) < ts.PacketSize || b[0] != ts.SyncByte {
			return
		}

		switch pid := ts.PID(b); {
		case pid == 0:
			t.pmt = ts.FirstProgram(ts.Payload(b))
		case pid == t.pmt && ts.StartsUnit(b) && t.video == nil:
			t.readProgram(ts.StreamList(ts.Payload(b)))
		case pid == t.picture.pid:
			t.video.addUnits(t.picture.add(b))
		case pid == t.sound.pid:
			t.addSound(t.sound.add(b))
		}
	}
}

func (t *transportStream) readProgram(list []byte) {
	for s := range ts.Streams(list) {
		isFirst := t.video == nil && (s.Codec == codec.H264 || s.Codec == codec.H265)
		isBetter := t.video != nil && t.prefersH264 && s.Codec == codec.H264 && t.video.sets.codec != codec.H264
		if isFirst || isBetter {
			t.video = newVideo(t.out, s.Codec, format{})
			t.picture.pid = s.PID
		}
		if s.Codec == codec.AAC && t.sound.pid == 0 {
			t.sound.pid = s.PID
		}
	}
}

// add takes a packet of TS. If that starts a PES packet, it returns the one before.
func (p *pes) add(b []byte) (whole []byte, stamp uint32) {
	if pts, _, starts := ts.Times(b); starts {
		whole = p.data
		stamp = p.stamp
		p.data = []byte{}
		p.stamp = uint32(pts)
	}
	if p.data != nil && len(p.data) < maxPicture {
		p.data = append(p.data, ts.Elementary(b)...)
	}

	return whole, stamp
}

// addSound takes frames with ADTS headers.
func (t *transportStream) addSound(data []byte, stamp uint32) {
	var frames mpeg4audio.ADTSPackets
	if len(data) == 0 || frames.Unmarshal(data) != nil {
		return
	}

	if first := frames[0]; t.audio == nil {
		t.audio = newAACOf(t.out, mpeg4audio.AudioSpecificConfig{Type: first.Type, SampleRate: first.SampleRate, ChannelConfig: first.ChannelConfig})
	}
	if t.audio != nil {
		t.audio.write(withoutADTS(data), mpeg4audio.SamplesPerAccessUnit, stamp)
	}
}
