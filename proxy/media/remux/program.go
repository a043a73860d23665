package remux

import (
	"encoding/binary"
	"math"

	"srsx/proxy/media/ts"
)

// The PIDs are those of SRS, so that a player can follow a stream to an origin that serves MPEG-TS itself.
const (
	patPID   = 0
	pmtPID   = 0x1001
	videoPID = 0x100
	audioPID = 0x101
)

// Stream types (ISO 13818-1, table 2-34).
const (
	typeMP3  = 0x03
	typeAAC  = 0x0f
	typeH264 = 0x1b
	typeH265 = 0x24
)

// clockLead is how far the timestamps are ahead of the program's clock, in ticks. A frame must arrive before it is due.
const clockLead = 100 * ts.TicksPerMS

// program writes the packets of one program with at most one track of each kind.
type program struct {
	video, audio track
	pat, pmt     track

	version     byte // of the PMT
	isAnnounced bool // the last PMT had today's tracks
}

// track is the packets of one PID.
type track struct {
	streamType byte // 0: there is no such track
	counter    byte // of continuity
}

// frame is a picture or a frame of sound, in the form of an elementary stream.
type frame struct {
	data    []byte
	decoded uint32 // ms
	delay   int32  // ms from decoding to presentation
	isKey   bool
}

func (p *program) hasVideo() bool { return p.video.streamType != 0 }

// set adds a track, or changes its codec.
func (p *program) set(t *track, streamType byte) {
	if t.streamType == streamType {
		return
	}

	t.streamType = streamType
	if p.isAnnounced {
		p.version++
		p.isAnnounced = false
	}
}

// clockPID returns the PID whose packets have the program's clock.
func (p *program) clockPID() uint16 {
	if p.hasVideo() {
		return videoPID
	}

	return audioPID
}

// appendTables appends PAT and PMT (sections 2.4.4.3 and 2.4.4.8), if there is a track.
func (p *program) appendTables(b []byte) []byte {
	const patTable, pmtTable, number = 0, 2, 1
	const reserved, noDescriptors = 0xe000, 0xf000

	if !p.hasVideo() && p.audio.streamType == 0 {
		return b
	}

	appendPID := func(b []byte, pid uint16) []byte {
		return binary.BigEndian.AppendUint32(b, uint32(reserved|pid)<<16|noDescriptors)
	}

	streams := appendPID(nil, p.clockPID())
	if p.hasVideo() {
		streams = appendPID(append(streams, p.video.streamType), videoPID)
	}
	if p.audio.streamType != 0 {
		streams = appendPID(append(streams, p.audio.streamType), audioPID)
	}

	programs := binary.BigEndian.AppendUint32(nil, number<<16|reserved|pmtPID)
	b = p.pat.appendUnit(b, patPID, nil, table(patTable, 0, programs), nil)
	p.isAnnounced = true

	return p.pmt.appendUnit(b, pmtPID, nil, table(pmtTable, p.version, streams), nil)
}

// table returns the payload of a packet with one section.
func table(id, version byte, content []byte) []byte {
	const head, crcSize, stuffing = 5, 4, 0xff

	b := []byte{0, id, 0xb0, byte(head + len(content) + crcSize), 0, 1, 0xc1 | version<<1, 0, 0}
	b = append(b, content...)
	b = binary.BigEndian.AppendUint32(b, checksum(b[1:]))

	for len(b) < payloadSize {
		b = append(b, stuffing)
	}

	return b
}

// checksum is the CRC of annex A. Package crc32 has only the other order of bits.
func checksum(b []byte) uint32 {
	const polynomial = 0x04c11db7

	crc := uint32(math.MaxUint32)
	for _, c := range b {
		crc ^= uint32(c) << 24
		for range 8 {
			crc = crc<<1 ^ polynomial*(crc>>31)
		}
	}

	return crc
}

// appendFrame appends a PES packet (section 2.4.3.6), after the tables if a player does not know them yet.
func (p *program) appendFrame(b []byte, t *track, f frame) []byte {
	const videoStream, audioStream = 0xe0, 0xc0
	const randomAccess, hasClock = 0x40, 0x10

	if !p.isAnnounced {
		b = p.appendTables(b)
	}

	pid := uint16(audioPID)
	streamID := byte(audioStream)
	if t == &p.video {
		pid = videoPID
		streamID = videoStream
	}

	adaptation := []byte{0}
	if f.isKey {
		adaptation[0] |= randomAccess
	}
	if pid == p.clockPID() {
		clock := uint64(f.decoded) * ts.TicksPerMS % ts.ClockWrap
		adaptation[0] |= hasClock
		adaptation = append(binary.BigEndian.AppendUint32(adaptation, uint32(clock>>1)), byte(clock<<7)|0x7e, 0)
	}

	return t.appendUnit(b, pid, adaptation, pesHeader(streamID, f), f.data)
}

func pesHeader(streamID byte, f frame) []byte {
	const lengthAt, lengthEnd, stampsAt = 4, 6, 9
	const aligned, bothStamps, ptsPrefix, dtsPrefix = 0x84, 0xc0, 0x31, 0x11

	b := []byte{0, 0, 1, streamID, 0, 0, aligned, bothStamps, 2 * ts.StampSize, ptsPrefix, 0, 0, 0, 0, dtsPrefix, 0, 0, 0, 0}

	decoded := int64(f.decoded)*ts.TicksPerMS + clockLead
	ts.WriteStamp(b[stampsAt:], uint64(decoded+int64(f.delay)*ts.TicksPerMS))
	ts.WriteStamp(b[stampsAt+ts.StampSize:], uint64(decoded))

	if f.delay == 0 { // a DTS must differ from the PTS
		const onlyPTS, onlyPTSPrefix = 0x80, 0x20

		b = b[:stampsAt+ts.StampSize]
		b[stampsAt-2] = onlyPTS
		b[stampsAt-1] = ts.StampSize
		b[stampsAt] = onlyPTSPrefix | b[stampsAt]&0x0f
	}

	if length := len(b) - lengthEnd + len(f.data); length <= math.MaxUint16 { // a longer picture has the length 0
		binary.BigEndian.PutUint16(b[lengthAt:], uint16(length))
	}

	return b
}

// payloadSize is what follows the header of a packet, in bytes.
const payloadSize = ts.PacketSize - 4

// appendUnit appends head and data as packets (section 2.4.3.2). The first has head, and the content of an
// adaptation field unless that is nil. The last is filled up.
func (t *track) appendUnit(b []byte, pid uint16, adaptation, head, data []byte) []byte {
	const unitStart, hasPayload, hasAdaptation = 0x4000, 0x10, 0x20

	for start := uint16(unitStart); len(head)+len(data) > 0; start = 0 {
		room := payloadSize - len(head)
		if adaptation != nil {
			room -= 1 + len(adaptation)
		}

		taken := min(len(data), room)
		fieldSize := payloadSize - len(head) - taken

		control := hasPayload | t.counter&0x0f
		if fieldSize > 0 {
			control |= hasAdaptation
		}
		t.counter++

		b = append(binary.BigEndian.AppendUint16(append(b, ts.SyncByte), start|pid), control)
		b = appendAdaptation(b, adaptation, fieldSize)
		b = append(append(b, head...), data[:taken]...)

		adaptation = nil
		head = nil
		data = data[taken:]
	}

	return b
}

// appendAdaptation appends an adaptation field of size bytes, with its length (section 2.4.3.4). content may be nil.
func appendAdaptation(b, content []byte, size int) []byte {
	const noFlags, stuffing = 0, 0xff

	if size == 0 {
		return b
	}

	end := len(b) + size
	b = append(append(b, byte(size-1)), content...)
	if content == nil && size > 1 {
		b = append(b, noFlags)
	}

	for len(b) < end {
		b = append(b, stuffing)
	}

	return b
}
