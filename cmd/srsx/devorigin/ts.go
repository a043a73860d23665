package devorigin

import (
	"bytes"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
	"golang.org/x/crypto/cryptobyte"

	"srsx/proxy/edge"
	"srsx/proxy/transport/rtmpwire"
)

// muxer converts FLV messages to MPEG-TS. The headers before the first frame decide its tracks.
type muxer struct {
	out    bytes.Buffer
	writer *mpegts.Writer
	video  *mpegts.Track
	audio  *mpegts.Track
	params [][]byte // SPS and PPS, repeated before each key frame
	config *mpeg4audio.AudioSpecificConfig
}

func (m *muxer) append(b []byte, message edge.Message) []byte {
	m.out.Reset()
	switch message.Type {
	case rtmpwire.TypeVideo:
		m.writeVideo(message)
	case rtmpwire.TypeAudio:
		m.writeAudio(message)
	}
	return append(b, m.out.Bytes()...)
}

// isRandomAccess reports whether a message is a key frame, or audio in a stream without video.
func (m *muxer) isRandomAccess(message edge.Message) bool {
	d := message.Data
	if message.Type == rtmpwire.TypeVideo {
		return len(d) > 1 && d[0] == 0x17 && d[1] == 1
	}
	return message.Type == rtmpwire.TypeAudio && len(d) > 1 && d[0]>>4 == 10 && d[1] == 1 && m.params == nil
}

// tables returns PAT and PMT.
func (m *muxer) tables() []byte {
	if !m.open() {
		return nil
	}
	m.out.Reset()
	if _, err := m.writer.WriteTables(); err != nil {
		return nil
	}
	return bytes.Clone(m.out.Bytes())
}

// open creates the writer once a track is known.
func (m *muxer) open() bool {
	if m.writer != nil {
		return true
	}
	if m.params == nil && m.config == nil {
		return false
	}
	w := &mpegts.Writer{W: &m.out}
	if m.params != nil {
		m.video = &mpegts.Track{Codec: &codecs.H264{}}
		w.Tracks = append(w.Tracks, m.video)
	}
	if m.config != nil {
		m.audio = &mpegts.Track{Codec: &codecs.MPEG4Audio{Config: *m.config}}
		w.Tracks = append(w.Tracks, m.audio)
	}
	if w.Initialize() != nil {
		return false
	}
	m.writer = w
	return true
}

// ticks converts milliseconds to the 90 kHz of MPEG-TS.
func ticks(ms int64) int64 { return ms * 90 }

// writeVideo converts an AVC tag (FLV 10.1, E.4.3.1).
func (m *muxer) writeVideo(message edge.Message) {
	const head = 5 // frame type and codec, packet type, 24-bit composition time
	d := message.Data
	if len(d) < head || d[0]&0x0f != 7 || d[0]&0x80 != 0 {
		return
	}
	if d[1] == 0 {
		m.params = parameterSets(d[head:])
		return
	}
	if !m.open() || m.video == nil {
		return
	}
	var unit [][]byte
	if d[0]>>4 == 1 {
		unit = append(unit, m.params...)
	}
	for rest := cryptobyte.String(d[head:]); ; {
		var size uint32
		var nal []byte
		if !rest.ReadUint32(&size) || size == 0 || !rest.ReadBytes(&nal, int(size)) {
			break
		}
		unit = append(unit, nal)
	}
	offset := int32(uint32(d[2])<<24|uint32(d[3])<<16|uint32(d[4])<<8) >> 8
	dts := int64(message.Timestamp)
	if len(unit) > 0 {
		_ = m.writer.WriteH264(m.video, ticks(dts+int64(offset)), ticks(dts), unit) // into memory
	}
}

// parameterSets reads SPS and PPS from an AVC configuration record (ISO 14496-15, 5.2.4.1).
func parameterSets(record cryptobyte.String) (sets [][]byte) {
	if !record.Skip(5) { // version, profile, compatibility, level, length size
		return nil
	}
	for _, countMask := range []byte{0x1f, 0xff} {
		var count byte
		record.ReadUint8(&count)
		for range count & countMask {
			var set cryptobyte.String
			if !record.ReadUint16LengthPrefixed(&set) {
				return sets
			}
			if len(set) > 0 { // the writer panics on an empty unit
				sets = append(sets, set)
			}
		}
	}
	return sets
}

// writeAudio converts an AAC tag (FLV 10.1, E.4.2.1).
func (m *muxer) writeAudio(message edge.Message) {
	d := message.Data
	if len(d) < 3 || d[0]>>4 != 10 {
		return
	}
	if d[1] == 0 {
		var config mpeg4audio.AudioSpecificConfig
		if config.Unmarshal(d[2:]) == nil {
			m.config = &config
		}
		return
	}
	if m.open() && m.audio != nil {
		_ = m.writer.WriteMPEG4Audio(m.audio, ticks(int64(message.Timestamp)), [][]byte{d[2:]}) // into memory
	}
}
