package devorigin

import (
	"bytes"
	"slices"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/edge"
	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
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

	switch p := defaultTrack(message); p.Codec {
	case codec.H264:
		m.writeVideo(&p, int64(message.Timestamp))
	case codec.AAC:
		m.writeAudio(&p, int64(message.Timestamp))
	}

	return append(b, m.out.Bytes()...)
}

// defaultTrack returns the zero value for a message that is empty or starts with another track.
func defaultTrack(message edge.Message) tag.Part {
	p := tag.First(message.Type, message.Data)
	if p.Track != 0 || len(p.Data) == 0 {
		return tag.Part{}
	}

	return p
}

// isRandomAccess reports whether a message is a key frame, or audio in a stream without video.
func (m *muxer) isRandomAccess(message edge.Message) bool {
	p := defaultTrack(message)
	if p.Codec == codec.H264 {
		return p.Kind == tag.KeyFrame
	}

	return p.Codec == codec.AAC && p.IsFrame() && m.params == nil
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

// writeVideo converts a header or a picture of H.264. dts is in ms.
func (m *muxer) writeVideo(p *tag.Part, dts int64) {
	if p.Kind == tag.Header {
		sets, _ := codec.ParameterSets(codec.H264, p.Data)
		m.params = slices.DeleteFunc(sets, func(set []byte) bool { return len(set) == 0 }) // the writer panics on an empty unit
	}
	if !p.IsFrame() || !m.open() || m.video == nil {
		return
	}

	units := slices.Collect(codec.Units(p.Data))
	if p.Kind == tag.KeyFrame {
		units = slices.Concat(m.params, units)
	}

	if len(units) > 0 {
		_ = m.writer.WriteH264(m.video, ticks(dts+int64(p.Delay)), ticks(dts), units) // into memory
	}
}

// writeAudio converts a header or a frame of AAC. dts is in ms.
func (m *muxer) writeAudio(p *tag.Part, dts int64) {
	var config mpeg4audio.AudioSpecificConfig
	if p.Kind == tag.Header && config.Unmarshal(p.Data) == nil {
		m.config = &config
	}

	if p.IsFrame() && m.open() && m.audio != nil {
		_ = m.writer.WriteMPEG4Audio(m.audio, ticks(dts), [][]byte{p.Data}) // into memory
	}
}
