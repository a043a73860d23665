//go:build full

package describe_test

import (
	"bytes"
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
	"srsx/test/kit/clips"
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
