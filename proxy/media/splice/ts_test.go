package splice

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"testing"

	"github.com/bluenviron/mediacommon/v2/pkg/codecs/mpeg4audio"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/media/ts"
)

// muxTS muxes MPEG-TS with mediacommon: audio and video every 40 ms, every tenth a key frame.
func muxTS(tb testing.TB, from int64, pictures int) []byte {
	tb.Helper()
	var b bytes.Buffer
	video := &mpegts.Track{Codec: &codecs.H264{}}
	audio := &mpegts.Track{Codec: &codecs.MPEG4Audio{
		Type: mpeg4audio.ObjectTypeAACLC, SampleRate: 44100, ChannelConfig: 2,
	}}
	w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video, audio}}
	if err := w.Initialize(); err != nil {
		tb.Fatal(err)
	}
	for n := range pictures {
		at := from + int64(n)*40*ts.TicksPerMS
		nal := append([]byte{1, byte(n)}, bytes.Repeat([]byte{byte(n + 2)}, 500)...)
		if n%10 == 0 {
			nal[0] = 5
		}
		if err := w.WriteH264(video, at+80*ts.TicksPerMS, at, [][]byte{nal}); err != nil {
			tb.Fatal(err)
		}
		if err := w.WriteMPEG4Audio(audio, at, [][]byte{{1, 2, 3, byte(n)}}); err != nil {
			tb.Fatal(err)
		}
	}
	return b.Bytes()
}

func readAll(tb testing.TB, stream []byte) []Message {
	tb.Helper()
	var messages []Message
	r := NewTSReader(bytes.NewReader(stream))
	for {
		m, err := r.Next()
		if errors.Is(err, io.EOF) {
			return messages
		}
		if err != nil {
			tb.Fatal(err)
		}
		messages = append(messages, m)
	}
}

func TestTSIsSplitIntoFrames(t *testing.T) {
	stream := muxTS(t, ts.ClockWrap-1000*ts.TicksPerMS, 50) // the clock wraps on the way
	var all []byte
	counts := make(map[uint8]int)
	last := make(map[Track]uint32)
	for _, m := range readAll(t, stream) {
		all = append(all, m.Data...)
		counts[m.Type]++
		role, tr := Classify(m)
		if before, ok := last[tr]; ok && role != Header && m.Timestamp != before+40 {
			t.Errorf("a message of type %#x at %d follows one at %d", m.Type, m.Timestamp, before)
		}
		last[tr] = m.Timestamp
	}
	if !bytes.HasPrefix(stream, all) || len(all) < len(stream)-2*ts.PacketSize {
		t.Error("the messages are not what the stream was")
	}
	if counts[tsTables] == 0 || counts[tsKeyFrame] != 5 || counts[tsVideo] != 45 || counts[tsOther] != 50 {
		t.Errorf("messages by type: %v; want tables, 5 key frames, 45 other pictures, 50 of sound", counts)
	}
}

// mediacommon must read two joined feeds as one continuous stream.
func TestRewriteJoinsTSFeeds(t *testing.T) {
	var out bytes.Buffer
	c := tsCounters{}
	from := int64(ts.ClockWrap - 5*40*ts.TicksPerMS)
	for i, stream := range [][]byte{muxTS(t, 0, 20), muxTS(t, from, 20)} {
		shift := uint32(0)
		for n, m := range readAll(t, stream) {
			if i == 1 && n == 0 {
				shift = 20*40 - uint32(from/ts.TicksPerMS)
			}
			c.rewrite(m.Data, shift)
			out.Write(m.Data)
		}
	}
	r := &mpegts.Reader{R: &out}
	if err := r.Initialize(); err != nil {
		t.Fatal(err)
	}
	next := int64(0)
	r.OnDecodeError(func(err error) { t.Errorf("at picture %d: %v", next, err) })
	for _, track := range r.Tracks() {
		if _, ok := track.Codec.(*codecs.H264); !ok {
			continue
		}
		r.OnDataH264(track, func(pts, dts int64, _ [][]byte) error {
			if want := next * 40 * ts.TicksPerMS; dts-want > ts.TicksPerMS || want-dts > ts.TicksPerMS || pts-dts != 80*ts.TicksPerMS {
				t.Errorf("picture %d is at %d, shown at %d; want %d and 80 ms later", next, dts, pts, want)
			}
			next++
			return nil
		})
	}
	for err := error(nil); err == nil; {
		err = r.Read()
	}
	if next < 38 {
		t.Errorf("%d pictures; want 40 but for the last", next)
	}
}

func TestFrameHashIgnoresCountersAndTimestamps(t *testing.T) {
	a := readAll(t, muxTS(t, 0, 11))
	b := readAll(t, muxTS(t, 12345*ts.TicksPerMS, 11))
	c := tsCounters{}
	c.rewrite(b[0].Data, 0) // different counters
	sums := make(map[uint32]int)
	for _, messages := range [][]Message{a, b} {
		for _, m := range messages {
			if m.Type == tsKeyFrame {
				sums[sumTS(m.Data)]++
			}
		}
	}
	if len(sums) != 2 {
		t.Errorf("%d different pictures; want 2, each twice", len(sums))
	}
}

func FuzzTSReader(f *testing.F) {
	f.Add(muxTS(f, 0, 3))
	f.Fuzz(func(_ *testing.T, stream []byte) {
		r := NewTSReader(bytes.NewReader(stream))
		c := tsCounters{}
		for {
			m, err := r.Next()
			if err != nil {
				return
			}
			c.rewrite(m.Data, 77)
		}
	})
}

// SRS sets no random access indicator. The growing SEI moves the slice across packet boundaries.
func TestKeyFramesAreFoundByNALType(t *testing.T) {
	for name, test := range map[string]struct {
		hevc bool
		unit []byte
		want uint8
	}{
		"H.264 IDR":            {false, []byte{0x65, 0x88}, tsKeyFrame},
		"H.264 recovery point": {false, []byte{0x06, 6}, tsKeyFrame},
		"H.264 P":              {false, []byte{0x41, 0x9a}, tsVideo},
		"HEVC IDR":             {true, []byte{19 << 1, 1}, tsKeyFrame},
		"HEVC CRA":             {true, []byte{21 << 1, 1}, tsKeyFrame},
		"HEVC trailing":        {true, []byte{1 << 1, 1}, tsVideo},
	} {
		var b bytes.Buffer
		video := &mpegts.Track{Codec: &codecs.H264{}}
		w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{video}}
		write := w.WriteH264
		sei := []byte{6, 5}
		if test.hevc {
			video.Codec = &codecs.H265{}
			write = w.WriteH265
			sei = []byte{39 << 1, 1}
		}
		err := w.Initialize()
		const pictures = 400
		for n := range int64(pictures + 1) {
			sei = append(sei, 0x65)
			err = errors.Join(err, write(video, n, n, [][]byte{sei, test.unit}))
		}
		for p := range slices.Chunk(b.Bytes(), ts.PacketSize) {
			if p[3]&0x20 != 0 && p[4] > 0 {
				p[5] &^= 0x40
			}
		}
		got := slices.DeleteFunc(readAll(t, b.Bytes()), func(m Message) bool { return m.Type != test.want })
		if err != nil || len(got) != pictures {
			t.Errorf("%s: %d of %d pictures have type %#x, %v", name, len(got), pictures, test.want, err)
		}
	}
}

func TestSwitchKeepsTheSoundInThePMT(t *testing.T) {
	for codec, want := range map[codecs.Codec]bool{&codecs.H264{}: false, &codecs.H265{}: true} {
		var line Timeline
		for _, m := range readAll(t, muxTS(t, 0, 2)) {
			line.Note(m)
		}
		var b bytes.Buffer
		w := &mpegts.Writer{W: &b, Tracks: []*mpegts.Track{{Codec: codec}}}
		if err := errors.Join(w.Initialize(), w.WriteH264(w.Tracks[0], 0, 0, [][]byte{{5}})); err != nil {
			t.Fatal(err)
		}
		line.Switch()
		if _, got := line.Retime(readAll(t, b.Bytes())[0]); got != want {
			t.Errorf("a PMT with only %T is delivered: %v", codec, got)
		}
	}
}

func TestPicturesAreFoundWithoutTables(t *testing.T) {
	var pictures, keyFrames int
	for packet := range slices.Chunk(muxTS(t, 0, 25), ts.PacketSize) {
		picture, keyFrame := PicturesIn(packet)
		if picture {
			pictures++
		}
		if keyFrame {
			keyFrames++
		}
	}
	if pictures != 25 || keyFrames != 3 {
		t.Errorf("%d pictures, %d key frames; want 25 and 3, and no sound among them", pictures, keyFrames)
	}
}
