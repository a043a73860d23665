package describe_test

import (
	"bytes"
	"encoding/hex"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/describe"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/ts"
	"srsx/test/clips"
)

func readFLV(file []byte) describe.Media {
	var r describe.Reader
	var splitter flv.Splitter
	for {
		m, size, _ := splitter.Split(file)
		if size == 0 {
			return r.Media()
		}
		r.FLV(m)
		file = file[size:]
	}
}

// readTS reads a file in the portions that SRT carries.
func readTS(file []byte) describe.Media {
	var r describe.Reader
	for part := range slices.Chunk(file, 7*ts.PacketSize) {
		r.TS(part, nil)
	}
	return r.Media()
}

func ffmpeg(tb testing.TB, options string) []byte {
	tb.Helper()
	file, err := exec.Command("ffmpeg", strings.Fields("-nostdin -v error "+options+" -")...).Output()
	if err != nil {
		tb.Fatalf("ffmpeg %s: %v", options, err)
	}
	return file
}

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
}

func TestClipsAreDescribed(t *testing.T) {
	const length = 5 * time.Second
	for name, want := range map[string]string{
		"plain":      "H.264 160x90 25 fps, AAC 48 kHz stereo",
		"open-gop":   "H.264 160x90 25 fps, AAC 48 kHz stereo",
		"hevc":       "H.265 160x90 25 fps, AAC 48 kHz stereo",
		"sound-only": "AAC 48 kHz stereo",
	} {
		clip := clips.Make(t, clips.Named(name), length)
		bits := 0
		for _, f := range clip.Frames {
			bits += 8 * len(slices.Concat(f.Units...))
		}
		rate := float64(bits) / length.Seconds()
		for format, got := range map[string]describe.Media{"FLV": readFLV(clip.FLV()), "TS": readTS(clip.TS(t))} {
			if got.String() != want {
				t.Errorf("%s as %s is %q; want %q", name, format, got, want)
			}
			if math.Abs(float64(got.BitRate())-rate) > rate/10 {
				t.Errorf("%s as %s has %d bit/s; want about %.0f", name, format, got.BitRate(), rate)
			}
			video, _ := got.First(describe.Video)
			if video.BFrames != clip.BFrames || video.KeyFrameInterval != clip.GOP.Seconds() {
				t.Errorf("%s as %s has %#v; want the B-frames and the GOP of %+v", name, format, video, clip.Kind)
			}
		}
	}
}

func TestWhatFFmpegMuxes(t *testing.T) {
	const input = "-f lavfi -i color=s=64x48:r=30000/1001 -f lavfi -i sine=r=44100 -t 5 -c:v libx264 -preset ultrafast -g 30 "
	for _, c := range []struct {
		options, want, encoder string
		read                   func([]byte) describe.Media
	}{
		{"-c:a mp3 -f flv", "H.264 64x48 29.97 fps, MP3 44.1 kHz mono", "Lavf", readFLV},
		{"-map 0 -map 1 -map 1 -c:a:0 ac3 -c:a:1 libopus -ar 48000 -f mpegts", "H.264 64x48 29.97 fps, AC-3 48 kHz mono, Opus 48 kHz mono", "FFmpeg", readTS},
	} {
		got := c.read(ffmpeg(t, input+c.options))
		if got.String() != c.want || !strings.HasPrefix(got.Encoder, c.encoder) {
			t.Errorf("%s: %q by %q; want %q by %s", c.options, got, got.Encoder, c.want, c.encoder)
		}
	}
}

// enhancedTags returns messages of enhanced RTMP with what they describe.
func enhancedTags() map[string]splice.Message {
	video := func(s string) splice.Message { return splice.Message{Type: splice.Video, Data: unhex(s)} }
	audio := func(s string) splice.Message { return splice.Message{Type: splice.Audio, Data: unhex(s)} }
	const opusHead = "4f70757348656164 01 06"
	return map[string]splice.Message{
		"AV1 1920x804":                            video("90 61763031 81080c00 0a0b00000042a7bfe4600d0040"),
		"VP9 1920x804":                            video("91 76703039 824983420077f03234"),
		"Opus 48 kHz 6 channels":                  audio("90 4f707573" + opusHead),
		"AAC 44.1 kHz mono":                       audio("97 02 000001 00 6d703461 1208"), // after an extension
		"AAC 48 kHz mono":                         audio("95 00 6d703461 03 1188"),        // one track of several
		"AAC 48 kHz stereo, AAC 44.1 kHz mono":    audio("95 10 6d703461 01 000002 1208 00 000002 1190"),
		"AAC 44.1 kHz stereo, Opus 48 kHz stereo": audio("95 20 6d703461 00 000002 1210 4f707573 01 00000a 4f70757348656164 01 02"),
		"": audio("95 10 6d703461 00 0000ff 1190"), // longer than the message
	}
}

func TestEnhancedRTMP(t *testing.T) {
	for want, m := range enhancedTags() {
		var r describe.Reader
		r.FLV(m)
		if got := r.Media().String(); got != want {
			t.Errorf("%x is %q; want %q", m.Data, got, want)
		}
	}
}

func picture(at uint32, first byte) splice.Message {
	return splice.Message{Type: splice.Video, Timestamp: at, Data: []byte{first, 1, 0, 0, 80, 0, 0, 0, 2, 0x41, 0}}
}

func TestRatesFollowTheStream(t *testing.T) {
	var r describe.Reader
	at := uint32(math.MaxUint32 - 3000) // wraps soon
	send := func(seconds, rate, gop int) describe.Track {
		for i := range seconds * rate {
			first := byte(0x27)
			if i%(gop*rate) == 0 {
				first = 0x17
			}
			r.FLV(picture(at, first))
			at += uint32(1000 / rate)
		}
		return r.Media().Tracks[0]
	}
	if got := send(6, 25, 2); got.FrameRate != 25 || got.KeyFrameInterval != 2 || got.BFrames {
		t.Errorf("got %+v; want 25 fps, 2 s, and no B-frames for a constant delay", got)
	}
	if got := send(30, 10, 10); got.FrameRate != 10 || got.KeyFrameInterval != 10 {
		t.Errorf("after a change: %+v; want 10 fps and 10 s", got)
	}
	at -= 1_000_000
	if got := send(10, 50, 1); got.FrameRate != 50 || got.KeyFrameInterval != 1 || got.BFrames {
		t.Errorf("on a new clock: %+v; want 50 fps and 1 s", got)
	}
	if got := send(40, 25, 40); got.KeyFrameInterval < 39 {
		t.Errorf("without key frames: %+v; want the time since the last", got)
	}
}

func TestEncodersNameIsSafeToPrint(t *testing.T) {
	var r describe.Reader
	r.FLV(splice.Message{Type: splice.Data, Data: []byte("\x02\x00\x0aonMetaData\x08\x00\x00\x00\x01\x00\x07encoder\x02\xff\xffOBS\x1b\n\xff é" + strings.Repeat("x", 500))})
	got := r.Media().Encoder
	if !strings.HasPrefix(got, "OBS éxx") || len(got) > 80 {
		t.Errorf("encoder = %q; want a short printable name", got)
	}
}

func TestFramesDoNotAllocate(t *testing.T) {
	file := clips.Make(t, clips.Plain(), 5*time.Second).TS(t)
	var packets, tags describe.Reader
	m := picture(0, 0x17)
	allocations := testing.AllocsPerRun(3, func() {
		packets.TS(file, nil)
		tags.FLV(m)
	})
	if allocations > 0 {
		t.Errorf("%v allocations; want none after the headers", allocations)
	}
}

func checkBounds(t *testing.T, m describe.Media) {
	t.Helper()
	if len(m.Tracks) > describe.MaxTracks {
		t.Errorf("%d tracks", len(m.Tracks))
	}
	for _, track := range m.Tracks {
		if min(track.BitRate, track.Width, track.Height) < 0 || math.IsNaN(track.FrameRate) || math.IsInf(track.FrameRate, 0) {
			t.Errorf("track %+v", track)
		}
	}
}

func FuzzFLV(f *testing.F) {
	for _, m := range enhancedTags() {
		f.Add(m.Type, m.Data, uint32(1000))
	}
	for _, name := range []string{"plain", "hevc"} {
		clip := clips.Make(f, clips.Named(name), 5*time.Second)
		tagger := clips.Tagger{Kind: clip.Kind}
		for _, tag := range tagger.Tags(clip.Frames[0]) {
			f.Add(tag.Type, tag.Data[:min(len(tag.Data), 200)], uint32(40))
		}
	}
	f.Fuzz(func(t *testing.T, kind uint8, data []byte, step uint32) {
		var r describe.Reader
		for i := range uint32(3) {
			r.FLV(splice.Message{Type: kind, Timestamp: i * step, Data: data})
		}
		checkBounds(t, r.Media())
	})
}

func FuzzTS(f *testing.F) {
	for _, name := range []string{"plain", "hevc", "sound-only"} {
		f.Add(clips.Make(f, clips.Named(name), 5*time.Second).TS(f)[:5*ts.PacketSize])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		checkBounds(t, readTS(bytes.Repeat(data, 2)))
	})
}
