package clips

import (
	"bytes"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/substructs"
)

// tsStart is added to all timestamps, because the program clock runs behind them and cannot be negative.
const tsStart = time.Second

// MPEG-TS counts time at 90 kHz.
func toTicks(d time.Duration) int64   { return int64((d*9 + 50_000) / 100_000) }
func fromTicks(n int64) time.Duration { return time.Duration(n) * 100_000 / 9 }

// TSWriter writes frames as MPEG-TS, and cue points as SCTE-35.
type TSWriter struct {
	kind           Kind
	writer         mpegts.Writer
	picture, sound *mpegts.Track
	further        map[Track]*mpegts.Track

	to      io.Writer
	packets bytes.Buffer // of one frame
	cues    byte         // so far
}

// NewTSWriter returns a writer for frames with the codecs of a kind.
func NewTSWriter(w io.Writer, kind Kind) (*TSWriter, error) {
	aac := mpeg4audio.AudioSpecificConfig{Type: mpeg4audio.ObjectTypeAACLC, SampleRate: sampleRate, ChannelConfig: 2}
	t := &TSWriter{
		kind:    kind,
		to:      w,
		further: make(map[Track]*mpegts.Track),
		picture: &mpegts.Track{Codec: &codecs.H264{}},
		sound:   &mpegts.Track{Codec: &codecs.MPEG4Audio{Config: aac}},
	}
	if kind.HEVC {
		t.picture.Codec = &codecs.H265{}
	}
	if kind.Opus {
		t.sound.Codec = &codecs.Opus{Desc: &substructs.OpusAudioDescriptor{ChannelConfigCode: 2}}
	}
	if kind.HasPicture() {
		t.writer.Tracks = append(t.writer.Tracks, t.picture)
	}
	t.writer.Tracks = append(t.writer.Tracks, t.sound)

	for i := range Track(kind.Languages) {
		t.addFurther(Language+i, &mpegts.Track{Codec: &codecs.MPEG4Audio{Config: aac}})
	}
	if kind.KLV {
		t.addFurther(KLV, &mpegts.Track{Codec: &codecs.KLV{}})
	}

	t.writer.W = &t.packets
	return t, t.writer.Initialize()
}

func (t *TSWriter) addFurther(name Track, track *mpegts.Track) {
	t.further[name] = track
	t.writer.Tracks = append(t.writer.Tracks, track)
}

// Write writes one frame. The program tables are repeated, as a live stream needs.
func (t *TSWriter) Write(f Frame) error {
	err := t.pack(f)
	if err != nil {
		return err
	}

	if t.kind.Cues {
		announceCues(t.packets.Bytes())
	}

	for packet := range slices.Chunk(t.packets.Next(t.packets.Len()), packetSize) {
		_, err = t.to.Write(packet)
		if err != nil {
			return err
		}
	}

	return nil
}

func (t *TSWriter) pack(f Frame) error {
	pts := toTicks(tsStart + f.PTS)
	dts := toTicks(tsStart + f.DTS)
	switch {
	case f.Track == Data:
		t.packets.Write(cuePacket(f.Units[0], pts, t.cues))
		t.cues++
		return nil
	case f.Track == KLV:
		return t.writer.WriteKLV(t.further[KLV], pts, f.Units[0])
	case f.Track >= Language:
		return t.writer.WriteMPEG4Audio(t.further[f.Track], pts, f.Units)
	case f.Track == Sound && t.kind.Opus:
		return t.writer.WriteOpus(t.sound, pts, f.Units)
	case f.Track == Sound:
		return t.writer.WriteMPEG4Audio(t.sound, pts, f.Units)
	case t.kind.HEVC:
		return t.writer.WriteH265(t.picture, pts, dts, f.Units)
	default:
		return t.writer.WriteH264(t.picture, pts, dts, f.Units)
	}
}

// TS returns the clip as an MPEG-TS file.
func (c *Clip) TS(tb testing.TB) []byte {
	tb.Helper()
	var file bytes.Buffer
	w, err := NewTSWriter(&file, c.Kind)
	for i := 0; err == nil && i < len(c.Frames); i++ {
		err = w.Write(c.Frames[i])
	}
	if err != nil {
		tb.Fatalf("write %s as MPEG-TS: %v", c.Name, err)
	}
	return file.Bytes()
}
