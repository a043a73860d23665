package describe

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"slices"

	"srsx/proxy/media/splice"
)

// tsState is what a [Reader] remembers between packets of MPEG-TS.
type tsState struct {
	ticks   int64  // the last decoding time, unwrapped
	program uint32 // checksum of the PMT's streams
	pmt     uint16 // its PID; 0: unknown
	started bool

	// The picture whose first slice has not come yet.
	finder  splice.KeyFrameFinder
	shown   uint32
	picture uint16 // its PID; 0: none
	isKey   bool
}

// TS reads whole packets of MPEG-TS (ISO 13818-1), and describes the first program. Packets may be
// missing or late. visit, which may be nil, gets the frames of the first track of each kind, with their
// decoding times.
func (r *Reader) TS(b []byte, visit func(Frame)) {
	const pat, sdt = 0, 0x11
	if r.ts == nil {
		r.ts = new(tsState)
	}
	for ; len(b) >= splice.PacketSize; b = b[splice.PacketSize:] {
		p := splice.Packet(b[:splice.PacketSize])
		pid := p.PID()
		switch {
		case !p.InSync():
		case !p.StartsUnit():
			r.readPayload(p)
		case pid == pat:
			r.ts.pmt = uint16(max(p.FirstProgram(), 0))
		case pid == int(r.ts.pmt):
			r.readProgram(p.Streams())
		case pid == sdt:
			r.readService(p.Section())
		default:
			r.readStart(b, visit)
		}
	}
}

// millis converts from 90 kHz.
func millis(ticks int64) uint32 { return uint32(ticks / 90) }

// distance returns how far a timestamp of 33 bits is after another.
func distance(from, to uint64) int64 { return int64(to-from) << 31 >> 31 }

func (r *Reader) trackAt(pid int) *track {
	for i := range r.tracks {
		if r.tracks[i].id == uint32(pid) {
			return &r.tracks[i]
		}
	}
	return nil
}

// readStart reads the first packet of b, in which a PES packet starts.
func (r *Reader) readStart(b []byte, visit func(Frame)) {
	p := splice.Packet(b[:splice.PacketSize])
	s := r.ts
	t := r.trackAt(p.PID())
	pts, dts, ok := p.Times()
	if t == nil || !ok {
		return
	}
	if !s.started {
		s.ticks = int64(dts)
		s.started = true
	}
	s.ticks += distance(uint64(s.ticks), dts)
	at := millis(s.ticks)
	shown := millis(s.ticks + distance(dts, pts))
	isKey := !t.isVideo || p.IsRandomAccess()
	t.meter.add(frame{at: at, delay: int32(shown - at), isKey: isKey})
	switch {
	case t.codec == H264, t.codec == H265:
		s.picture = uint16(p.PID())
		s.finder = splice.NewKeyFrameFinder(t.streamType)
		s.shown = shown
		s.isKey = isKey
	case t.codec == AAC:
		t.readADTS(p.Elementary())
	case !t.isVideo && t.sampleRate == 0:
		t.readSoundFrame(p.Elementary())
	}
	r.readPayload(p)
	hasSets := t.codec == H264 || t.codec == H265
	mayBeKey := s.isKey || s.picture != 0
	if hasSets && mayBeKey {
		t.readParameterSets(b)
	}
	if visit != nil && r.isFirst(t) {
		visit(Frame{IsVideo: t.isVideo, At: at})
	}
}

// readPayload counts the bytes of a packet, and reads a picture up to its first slice.
func (r *Reader) readPayload(p splice.Packet) {
	s := r.ts
	t := r.trackAt(p.PID())
	if t == nil {
		return
	}
	b := p.Elementary()
	t.meter.addBytes(len(b))
	if int(s.picture) != p.PID() {
		return
	}
	isKey, done := s.finder.Read(b)
	if !done {
		return
	}
	s.picture = 0
	if isKey && !s.isKey {
		s.isKey = true
		t.meter.markKey(s.shown)
	}
}

// readParameterSets searches the start of the picture that begins in b. A parameter set that goes on after
// b is left out, since each key frame repeats it.
func (t *track) readParameterSets(b []byte) {
	const maxPackets = 3
	var space [maxPackets * splice.PacketSize]byte
	head := space[:0]
	for packet := range slices.Chunk(b[:min(len(b), len(space))], splice.PacketSize) {
		if p := splice.Packet(packet); len(p) == splice.PacketSize && uint32(p.PID()) == t.id {
			head = append(head, p.Elementary()...)
		}
	}
	for {
		unit, rest, isWhole := bytes.Cut(head, []byte{0, 0, 1})
		if !isWhole {
			return
		}
		t.readNAL(bytes.TrimRight(unit, "\x00"))
		head = rest
	}
}

// readADTS turns an ADTS header (ISO 14496-3, section 1.A.2.2) into an AudioSpecificConfig.
func (t *track) readADTS(b []byte) {
	if len(b) < 4 || b[0] != 0xff || b[1]&0xf0 != 0xf0 {
		return
	}
	objectType := b[2]>>6 + 1
	rate := b[2] >> 2 & 0x0f
	channels := b[2]&1<<2 | b[3]>>6
	sum := uint32(objectType)<<8 | uint32(rate)<<4 | uint32(channels)
	if sum != t.sum {
		t.readAACConfig([]byte{objectType<<3 | rate>>1, rate<<7 | channels<<3})
		t.sum = sum
	}
}

// readProgram reads the streams of a PMT (section 2.4.4.8).
func (r *Reader) readProgram(streams []byte) {
	const entry = 5 // bytes before the descriptors
	sum := crc32.ChecksumIEEE(streams)
	if len(streams) == 0 || sum == r.ts.program {
		return
	}
	r.ts.program = sum
	r.tracks = slices.Delete(r.tracks, 0, len(r.tracks))
	for len(streams) >= entry {
		pid := binary.BigEndian.Uint16(streams[1:]) & 0x1fff
		end := min(entry+int(binary.BigEndian.Uint16(streams[3:])&0x0fff), len(streams))
		r.addStream(uint32(pid), streams[0], streams[entry:end])
		streams = streams[end:]
	}
}

func (r *Reader) addStream(pid uint32, streamType uint8, descriptors []byte) {
	kind, codec := streamCodec(streamType, descriptors)
	if kind == "" {
		return
	}
	t := r.track(kind, pid)
	if t == nil {
		return
	}
	t.setCodec(codec)
	t.streamType = streamType
	if codec == Opus {
		const extension, opus, maxChannels = 0x7f, 0x80, 8 // ETSI TS Opus 0.1.3, section 5.2
		t.readOpusHead(nil)
		config := descriptor(descriptors, extension)
		if len(config) >= 2 && config[0] == opus && config[1] <= maxChannels {
			t.channels = config[1]
		}
	}
}

// streamCodec names a stream type (table 2-34). The kind is empty for subtitles and other data.
func streamCodec(streamType uint8, descriptors []byte) (kind, codec string) {
	const private = 0x06
	switch streamType {
	case 0x01, 0x02:
		return Video, "MPEG-2"
	case 0x10:
		return Video, "MPEG-4"
	case 0x1b:
		return Video, H264
	case 0x24:
		return Video, H265
	case 0x33:
		return Video, "H.266"
	case 0x03, 0x04:
		return Audio, MP3
	case 0x0f:
		return Audio, AAC
	case 0x11:
		return Audio, "AAC LATM"
	case 0x81:
		return Audio, dolby
	case 0x87:
		return Audio, dolbyPlus
	case private:
		return privateCodec(descriptors)
	default:
		return "", ""
	}
}

// privateCodec reads the descriptors of a stream of private data (ETSI EN 300 468, section 6.1).
func privateCodec(descriptors []byte) (kind, codec string) {
	const registration, dvbAC3, dvbEAC3 = 0x05, 0x6a, 0x7a
	name := string(descriptor(descriptors, registration))
	switch {
	case name == "Opus":
		return Audio, Opus
	case name == "AV01":
		return Video, AV1
	case name == "AC-3", descriptor(descriptors, dvbAC3) != nil:
		return Audio, dolby
	case descriptor(descriptors, dvbEAC3) != nil:
		return Audio, dolbyPlus
	default:
		return "", ""
	}
}

// descriptor returns the content of the first descriptor with a tag, or nil.
func descriptor(b []byte, wanted uint8) []byte {
	for len(b) >= 2 {
		end := min(2+int(b[1]), len(b))
		if b[0] == wanted {
			return b[2:end]
		}
		b = b[end:]
	}
	return nil
}

// readService reads the provider of the first service in an SDT (ETSI EN 300 468, sections 5.2.3 and
// 6.2.33). Encoders put their own name there.
func (r *Reader) readService(table []byte) {
	const head, service = 8 + 5, 0x48 // bytes before the first service's descriptors; a tag
	d := descriptor(table[min(head, len(table)):], service)
	if len(d) < 2 || len(d) < 2+int(d[1]) {
		return
	}
	if provider := d[2:][:d[1]]; string(provider) != r.encoder {
		r.SetEncoder(string(provider))
	}
}
