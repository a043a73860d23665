package describe

import (
	"encoding/binary"
	"strconv"
	"strings"

	"srsx/proxy/media/codec"
)

// Formats lists the payload formats that a session description agrees on, as in
// "96 H264/90000,111 opus/48000/2". It is short enough to keep with each session.
type Formats string

// maxFormats bounds a list of formats, in bytes.
const maxFormats = 256

// FormatsOf reads the a=rtpmap lines of an SDP answer (RFC 8866, section 6.6). It leaves out the formats
// that only repair or accompany media.
func FormatsOf(sdp []byte) Formats {
	var list []byte
	for line := range strings.Lines(string(sdp)) {
		entry, found := strings.CutPrefix(strings.TrimSpace(line), "a=rtpmap:")
		if !found || len(list)+len(entry) >= maxFormats {
			continue
		}
		if _, ok := parseFormat(entry); ok {
			list = append(append(list, ','), entry...)
		}
	}
	return Formats(strings.TrimPrefix(string(list), ","))
}

// payloadFormat is one entry of [Formats].
type payloadFormat struct {
	codec                 string
	clock                 uint32 // Hz
	payloadType, channels uint8
}

func parseFormat(entry string) (f payloadFormat, ok bool) {
	number, encoding, _ := strings.Cut(entry, " ")
	name, parameters, _ := strings.Cut(encoding, "/")
	rate, count, _ := strings.Cut(parameters, "/")
	payloadType, typeErr := strconv.ParseUint(number, 10, 7)
	clock, clockErr := strconv.ParseUint(rate, 10, 20)
	if typeErr != nil || clockErr != nil || clock == 0 {
		return f, false
	}
	f = payloadFormat{clock: uint32(clock), payloadType: uint8(payloadType)}

	name = strings.ToUpper(name)
	switch name {
	case "RTX", "ULPFEC", "FLEXFEC", "FLEXFEC-03", "CN", "TELEPHONE-EVENT":
		return f, false
	case "H264":
		f.codec = codec.H264
	case "H265":
		f.codec = codec.H265
	case codec.AV1, codec.VP8, codec.VP9:
		f.codec = name
	case "OPUS": // SDP always claims two channels for it (RFC 7587, section 7)
		f.codec = codec.Opus
		return f, true
	case "MPEG4-GENERIC", "MP4A-LATM":
		f.codec = codec.AAC
	case "PCMA":
		f.codec = codec.PCMA
	case "PCMU":
		f.codec = codec.PCMU
	case "G722":
		f.codec = "G.722"
	}
	channels, _ := strconv.ParseUint(count, 10, 8) // 0 if it is absent
	f.channels = uint8(channels)
	return f, true
}

func (f Formats) find(payloadType uint8) (payloadFormat, bool) {
	for entry := range strings.SplitSeq(string(f), ",") {
		if format, ok := parseFormat(entry); ok && format.payloadType == payloadType {
			return format, true
		}
	}
	return payloadFormat{}, false
}

// maxSources bounds the RTP sources of a stream: sound and three layers of video, each with repairs.
const maxSources = 8

// rtpState is what a [Reader] remembers between packets of RTP.
type rtpState struct {
	formats Formats
	sources []rtpSource
	room    [2]rtpSource // see Reader.room
}

// rtpSource follows one SSRC.
type rtpSource struct {
	ticks       int64 // the highest timestamp, unwrapped
	ssrc        uint32
	last        uint32 // timestamp of the newest packet
	clock       uint32 // Hz; 0: the format is not known to be media
	next        uint16 // sequence number
	payloadType uint8
	isVideo     bool
}

// RTPPacket is what [Reader.RTP] has found in a packet.
type RTPPacket struct {
	Frame // valid if StartsFrame

	StartsFrame bool // of the first track of its kind
	Continues   bool // it has the timestamp of the packet before it
	Missing     int  // packets that should have come just before it
}

// SetFormats tells a reader of RTP what the payload types mean. Until then it only counts missing packets.
func (r *Reader) SetFormats(formats Formats) {
	r.rtp = &rtpState{formats: formats}
	r.rtp.sources = r.rtp.room[:0]
	r.tracks = nil
}

// IsRTP tells RTP from RTCP on a port that has both (RFC 5761, section 4), and checks the size of the header.
func IsRTP(b []byte) bool {
	const fixedHeader, version, firstRTCP, lastRTCP = 12, 2, 192, 223
	return len(b) >= fixedHeader && b[0]>>6 == version && (b[1] < firstRTCP || b[1] > lastRTCP)
}

// RTP reads the header of a packet (RFC 3550, section 5.1), which SRTP does not encrypt. The size of the
// picture and its key frames are in the payload, and stay unknown.
func (r *Reader) RTP(b []byte) (p RTPPacket) {
	if !IsRTP(b) {
		return p
	}
	s, id, isNew := r.source(b)
	if s == nil {
		return p
	}
	sequence := binary.BigEndian.Uint16(b[2:])
	timestamp := binary.BigEndian.Uint32(b[4:])
	gap := int(int16(sequence - s.next))
	isSameRun := s.continuesWith(gap, timestamp)
	if gap < 0 && isSameRun {
		return p
	}
	if gap > 0 && isSameRun {
		p.Missing = gap
	}
	p.Continues = timestamp == s.last && !isNew
	s.next = sequence + 1
	s.last = timestamp
	if s.clock == 0 {
		return p
	}
	t := r.track(s.isVideo, id)
	if t == nil {
		return p
	}
	if !p.Continues {
		f := s.advance(timestamp)
		t.meter.add(f)
		p.Frame = Frame{IsVideo: s.isVideo, At: f.at + uint32(f.delay)}
		p.StartsFrame = r.isFirst(t)
	}
	t.meter.addBytes(payloadSize(b))
	return p
}

// continuesWith is false if the source has started again. The bounds of RFC 3550, annex A.1, are in packets,
// and less than a long line's round trip at a high bit rate. So a timestamp nearby counts too.
func (s *rtpSource) continuesWith(gap int, timestamp uint32) bool {
	const maxDropout, maxMisorder, maxSeconds = 3000, 1000, 10

	elapsed := int64(int32(timestamp - s.last))
	limit := maxSeconds * int64(s.clock)
	if gap < 0 {
		return gap > -maxMisorder || (elapsed < 0 && elapsed > -limit)
	}

	return gap < maxDropout || (elapsed > 0 && elapsed < limit)
}

// source finds or adds the source of a packet, with its track. It returns nil beyond maxSources.
func (r *Reader) source(b []byte) (s *rtpSource, id uint32, isNew bool) {
	if r.rtp == nil {
		r.rtp = new(rtpState)
	}
	state := r.rtp
	ssrc := binary.BigEndian.Uint32(b[8:])
	for int(id) < len(state.sources) && state.sources[id].ssrc != ssrc {
		id++
	}
	if id == maxSources {
		return nil, 0, false
	}
	isNew = int(id) == len(state.sources)
	if isNew {
		timestamp := binary.BigEndian.Uint32(b[4:])
		state.sources = append(state.sources, rtpSource{ssrc: ssrc, ticks: int64(timestamp), next: binary.BigEndian.Uint16(b[2:])})
	}
	s = &state.sources[id]
	if payloadType := b[1] & 0x7f; isNew || payloadType != s.payloadType {
		s.payloadType = payloadType
		r.setFormat(s, id)
	}
	return s, id, isNew
}

// setFormat looks up a source's payload type. A source keeps its codec while it sends repairs or tones.
func (r *Reader) setFormat(s *rtpSource, id uint32) {
	const videoClock = 90_000

	format, ok := r.rtp.formats.find(s.payloadType)
	if !ok {
		return
	}

	isVideo := format.clock == videoClock
	t := r.track(isVideo, id)
	if t == nil {
		return
	}
	s.clock = format.clock
	s.isVideo = isVideo
	t.setCodec(format.codec)
	t.SampleRate = int32(format.clock)
	t.Channels = format.channels
	if format.codec == "G.722" {
		t.SampleRate = 16_000 // twice its clock (RFC 3551, section 4.5.2)
	}
}

// advance starts a frame. RTP has presentation times only, so the highest one stands for the decoding time.
func (s *rtpSource) advance(timestamp uint32) frame {
	clock := int64(s.clock)
	shown := s.ticks + int64(int32(timestamp-uint32(s.ticks)))
	isReordered := shown < s.ticks && s.ticks-shown < clock
	if !isReordered {
		s.ticks = shown
	}
	at := uint32(s.ticks * 1000 / clock)
	return frame{at: at, delay: int32(uint32(shown*1000/clock) - at), isKey: !s.isVideo}
}

// payloadSize returns the bytes after the header and its extension. They include the tag of SRTP.
func payloadSize(b []byte) int {
	const hasExtension = 0x10
	head := 12 + 4*int(b[0]&0x0f)
	if b[0]&hasExtension != 0 && len(b) >= head+4 {
		head += 4 + 4*int(binary.BigEndian.Uint16(b[head+2:]))
	}
	return max(len(b)-head, 0)
}
