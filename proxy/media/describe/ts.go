package describe

import (
	"bytes"
	"hash/crc32"
	"slices"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/ts"
)

// tsState is what a [Reader] remembers between packets of MPEG-TS.
type tsState struct {
	ticks   int64  // the last decoding time, unwrapped
	program uint32 // checksum of the PMT's streams
	pmt     uint16 // its PID; 0: unknown
	started bool

	// The picture whose first slice has not come yet.
	finder  codec.KeyFrameFinder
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
	for ; len(b) >= ts.PacketSize; b = b[ts.PacketSize:] {
		p := b[:ts.PacketSize]
		if p[0] != ts.SyncByte {
			continue
		}

		switch pid := ts.PID(p); {
		case !ts.StartsUnit(p):
			r.readPayload(p)
		case pid == pat:
			r.ts.pmt = uint16(max(ts.FirstProgram(ts.Payload(p)), 0))
		case pid == int(r.ts.pmt):
			r.readProgram(ts.StreamList(ts.Payload(p)))
		case pid == sdt:
			r.readService(ts.Section(ts.Payload(p)))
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
	p := b[:ts.PacketSize]
	s := r.ts
	t := r.trackAt(ts.PID(p))
	pts, dts, ok := ts.Times(p)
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
	isKey := !t.isVideo || ts.IsRandomAccess(p)
	t.meter.add(frame{at: at, delay: int32(shown - at), isKey: isKey})
	switch {
	case t.Codec == codec.H264, t.Codec == codec.H265:
		s.picture = uint16(ts.PID(p))
		s.finder = codec.KeyFrameFinder{Codec: t.Codec}
		s.shown = shown
		s.isKey = isKey
	case t.Codec == codec.AAC:
		t.readADTS(ts.Elementary(p))
	case !t.isVideo && t.SampleRate == 0:
		t.ReadFrame(ts.Elementary(p))
	}
	r.readPayload(p)
	hasSets := t.Codec == codec.H264 || t.Codec == codec.H265
	mayBeKey := s.isKey || s.picture != 0
	if hasSets && mayBeKey {
		t.readParameterSets(b)
	}
	if visit != nil && r.isFirst(t) {
		visit(Frame{IsVideo: t.isVideo, At: at})
	}
}

// readPayload counts the bytes of a packet, and reads a picture up to its first slice.
func (r *Reader) readPayload(p []byte) {
	s := r.ts
	t := r.trackAt(ts.PID(p))
	if t == nil {
		return
	}
	b := ts.Elementary(p)
	t.meter.addBytes(len(b))
	if int(s.picture) != ts.PID(p) {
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
	var space [maxPackets * ts.PacketSize]byte
	head := space[:0]
	for p := range slices.Chunk(b[:min(len(b), len(space))], ts.PacketSize) {
		if len(p) == ts.PacketSize && uint32(ts.PID(p)) == t.id {
			head = append(head, ts.Elementary(p)...)
		}
	}
	for {
		unit, rest, isWhole := bytes.Cut(head, []byte{0, 0, 1})
		if !isWhole {
			return
		}
		unit = bytes.TrimRight(unit, "\x00")
		if codec.UnitOf(t.Codec, unit) == codec.SPS && t.noteHeader(unit) {
			t.ReadSPS(unit)
		}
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
	sum := uint16(objectType)<<8 | uint16(rate)<<4 | uint16(channels)
	if sum != t.sum {
		t.ReadHeader([]byte{objectType<<3 | rate>>1, rate<<7 | channels<<3})
		t.sum = sum
	}
}

// readProgram reads the streams of a PMT (section 2.4.4.8).
func (r *Reader) readProgram(streams []byte) {
	sum := crc32.ChecksumIEEE(streams)
	if len(streams) == 0 || sum == r.ts.program {
		return
	}
	r.ts.program = sum
	r.tracks = slices.Delete(r.tracks, 0, len(r.tracks))
	for s := range ts.Streams(streams) {
		if s.Codec != "" {
			r.addStream(s)
		}
	}
}

func (r *Reader) addStream(s ts.Stream) {
	t := r.track(s.IsVideo, uint32(s.PID))
	if t == nil {
		return
	}

	t.setCodec(s.Codec)
	if s.Codec == codec.Opus {
		const extension, opus, maxChannels = 0x7f, 0x80, 8 // ETSI TS Opus 0.1.3, section 5.2
		t.ReadHeader(nil)
		config := ts.Descriptor(s.Descriptors, extension)
		if len(config) >= 2 && config[0] == opus && config[1] <= maxChannels {
			t.Channels = config[1]
		}
	}
}

// readService reads the provider of the first service in an SDT (ETSI EN 300 468, sections 5.2.3 and
// 6.2.33). Encoders put their own name there.
func (r *Reader) readService(table []byte) {
	const head, service = 8 + 5, 0x48 // bytes before the first service's descriptors; a tag
	d := ts.Descriptor(table[min(head, len(table)):], service)
	if len(d) < 2 || len(d) < 2+int(d[1]) {
		return
	}
	if provider := d[2:][:d[1]]; string(provider) != r.encoder {
		r.SetEncoder(string(provider))
	}
}
