//go:build full

package mediafile

import (
	"bytes"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

// soundTimes maps each frame of sound in an FLV sample to its time, from the first picture's presentation.
func soundTimes(t *testing.T, name string) map[string]int64 {
	t.Helper()
	tags := tagsOf(t, name)
	first := only(splice.Video, tags)[0]
	times := make(map[string]int64)
	for _, m := range only(splice.Audio, tags) {
		times[string(m.Data[2:])] = int64(m.Timestamp) - shownAt(first)
	}
	return times
}

func shownAt(picture splice.Message) int64 {
	return int64(picture.Timestamp) + int64(tag.First(picture.Type, picture.Data).Delay)
}

// ffmpeg's own conversion to FLV is the reference.
func TestEveryContainerGivesTheSameFeed(t *testing.T) {
	pictures := only(splice.Video, tagsOf(t, "clean.flv"))[:50]
	sound := soundTimes(t, "clean.flv")
	for name, soundDelay := range map[string]int64{
		"clean.mp4": 0, "moov-first.mp4": 0, "clean.mov": 0, "clean.flv": 0, "flv.mp4": 0, "late.flv": 0, "three-tracks.mp4": 0,
		"negative.mp4": 0, "fragments.mp4": 0, "small-fragments.mp4": 0, "chained-fragments.mp4": 0, "empty-moov.mp4": 0,
		"delayed-sound.mp4": 500,
	} {
		t.Run(name, func(t *testing.T) {
			f := openSample(t, name)
			if f.String() != "H.264 and AAC, 2s" {
				t.Errorf("String() = %q", f)
			}
			if soundDelay == 0 && len(f.Warnings()) > 0 {
				t.Errorf("warnings: %q", f.Warnings())
			}
			tags := play(t, f, 2000)
			got := only(splice.Video, tags)
			if len(got) != len(pictures) {
				t.Fatalf("%d pictures; want %d", len(got), len(pictures))
			}
			start := shownAt(got[0])
			for i, m := range got {
				want := pictures[i]
				sameData := m.Data[0] == want.Data[0] && bytes.Equal(m.Data[5:], want.Data[5:])
				if !sameData || shownAt(m)-start != shownAt(want)-shownAt(pictures[0]) || shownAt(m) < int64(m.Timestamp) {
					t.Fatalf("picture %d at %d ms differs from ffmpeg's", i, shownAt(m))
				}
			}
			heard := 0
			for _, m := range only(splice.Audio, tags) {
				want, known := sound[string(m.Data[2:])]
				if !known {
					continue
				}
				heard++
				if off := int64(m.Timestamp) - start - want - soundDelay; off < -13 || off > 13 {
					t.Fatalf("the sound at %d ms is off by %d ms", m.Timestamp, off)
				}
			}
			if want := int(1900-soundDelay) * 48 / 1024; heard < want {
				t.Errorf("%d frames of sound; want at least %d", heard, want)
			}
		})
	}
}

func TestTracksStayTogetherOverThousandsOfPasses(t *testing.T) {
	for _, name := range []string{"clean.flv", "long-sound.mp4", "short-sound.mp4"} {
		t.Run(name, func(t *testing.T) {
			f := openSample(t, name)
			frameTime := f.index.sound.Time(1)
			start := f.index.video.frames[0].shownAt()
			inFile := make(map[string]time.Duration)
			for _, frame := range f.index.audio.frames {
				inFile[string(content(t, name)[frame.offset:][:frame.size])] = frame.at
			}
			for _, pass := range []int64{0, 1, 5000, 2_000_000} {
				loop := f.Loop()
				loop.videoPass = pass
				loop.slot = int64(float64(pass) * 2 / f.index.sound.Time(1e6).Seconds() * 1e6)
				loop.audioStarted = true
				var lastSound, last time.Duration
				heard := 0
				for loop.videoPass < pass+20 {
					m, err := loop.Next()
					if err != nil {
						t.Fatal(err)
					}
					at := time.Duration(m.Timestamp) * time.Millisecond
					if at < last {
						t.Fatalf("timestamp %v follows %v", at, last)
					}
					last = at
					if m.Type != splice.Audio {
						continue
					}
					if lastSound > 0 && (at-lastSound-frameTime).Abs() > time.Millisecond {
						t.Fatalf("the sound at %v follows that at %v", at, lastSound)
					}
					lastSound = at
					want, known := inFile[string(m.Data[2:])]
					if !known {
						continue
					}
					heard++
					off := (at-want+time.Second)%(2*time.Second) - time.Second
					if off.Abs() > frameTime {
						t.Fatalf("the sound at %v is off by %v; the picture starts at %v", at, off, start)
					}
				}
				if heard < 20*30 {
					t.Errorf("%d frames of sound in 20 passes", heard)
				}
			}
		})
	}
}

func TestADecoderPlaysThreePasses(t *testing.T) {
	t.Parallel()
	for name, want := range map[string]struct {
		pictures int // in each pass
		text     string
		warning  string
	}{
		"clean.mp4":        {50, "H.264 and AAC, 2s", ""},
		"short-sound.mp4":  {50, "H.264 and AAC, 2s", ""},
		"surround.mp4":     {50, "H.264 and AAC, 2s", ""},
		"long-sound.mp4":   {50, "H.264 and AAC, 2s", "the last 1"},
		"no-sound.mp4":     {50, "H.264, 2s", ""},
		"open-gop.flv":     {50, "H.264, 2s", ""},
		"one-picture.mp4":  {1, "H.264, 40ms", ""},
		"no-key-first.mp4": {25, "H.264 and AAC, 1s", "before the first key frame"},
		"no-key-first.flv": {25, "H.264 and AAC, 1s", "before the first key frame"},
		"trimmed.mp4":      {25, "H.264 and AAC, 1s", "800ms that the edit list hides"},
		"sound-only.m4a":   {0, "AAC, 2.005s", ""},
		"sound-only.flv":   {0, "AAC, 2.027s", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := openSample(t, name)
			warnings := strings.Join(f.Warnings(), "\n")
			if f.String() != want.text || !strings.Contains(warnings, want.warning) || (want.warning == "" && warnings != "") {
				t.Errorf("got %q with warnings %q; want %q with %q", f, warnings, want.text, want.warning)
			}
			tags := play(t, f, milliseconds(3*f.index.period))
			pictures, sound := decode(t, asFLV(tags))
			if len(pictures) != 3*want.pictures || !slices.Equal(pictures[:2*want.pictures], pictures[want.pictures:]) {
				t.Errorf("%d pictures; want three times the same %d", len(pictures), want.pictures)
			}
			if sent := len(only(splice.Audio, tags)); sound != sent {
				t.Errorf("%d frames of sound were decoded; want %d", sound, sent)
			}
		})
	}
}

// decode returns the checksums of the pictures and the number of frames of sound. Any complaint fails.
func decode(t *testing.T, file []byte) (pictures []string, sound int) {
	t.Helper()
	var complaints bytes.Buffer
	cmd := exec.Command("ffmpeg", strings.Fields("-v error -threads 1 -i - -fps_mode passthrough -f framecrc -")...)
	cmd.Stdin = bytes.NewReader(file)
	cmd.Stderr = &complaints
	output, err := cmd.Output()
	if err != nil || complaints.Len() > 0 {
		t.Fatalf("ffmpeg: %v: %s", err, &complaints)
	}
	hasVideo := strings.Contains(string(output), "#media_type 0: video")
	for line := range strings.Lines(string(output)) {
		switch {
		case line[0] == '#':
		case line[0] == '0' && hasVideo:
			pictures = append(pictures, line[strings.LastIndex(line, " "):])
		default:
			sound++
		}
	}
	return pictures, sound
}

// ffmpeg before version 6.1 has no HEVC in FLV, so this test compares bytes.
func TestHEVCBecomesEnhancedRTMP(t *testing.T) {
	f := openSample(t, "hevc.mp4")
	tags := play(t, f, 2000)
	pictures := only(splice.Video, tags)
	if f.String() != "HEVC and AAC, 2s" || len(pictures) != 50 {
		t.Fatalf("%s has %d pictures", f, len(pictures))
	}
	if !bytes.HasPrefix(tags[1].Data, []byte("\x90hvc1\x01")) || !bytes.HasPrefix(pictures[0].Data, []byte("\x91hvc1")) {
		t.Errorf("the feed starts with % x and % x", tags[1].Data[:8], pictures[0].Data[:8])
	}
	unofficial := slices.Clone(tags)
	for i, m := range unofficial {
		switch {
		case m.Type != splice.Video:
		case m.Data[0] == 0x90:
			unofficial[i].Data = slices.Concat([]byte{0x1c, 0, 0, 0, 0}, m.Data[5:])
		default:
			unofficial[i].Data = slices.Concat([]byte{m.Data[0]&0x70 | 12, 1}, m.Data[5:])
		}
	}
	for _, recorded := range [][]splice.Message{tags, unofficial} {
		again := play(t, open(t, write(t, asFLV(recorded))), 2000)
		if !reflect.DeepEqual(only(splice.Video, again), pictures) {
			t.Errorf("an FLV file whose header starts with %#x gives other pictures", recorded[1].Data[0])
		}
	}
}

func TestEachSequenceHeaderPrecedesItsPictures(t *testing.T) {
	first := play(t, openSample(t, "no-sound.mp4"), 2000)
	second := play(t, openSample(t, "open-gop.flv"), 2000)
	second[0].Data = append(second[0].Data, 0) // so that it differs
	for i := range second {
		second[i].Timestamp += 2000
	}
	var headers []uint32
	for _, m := range play(t, open(t, write(t, asFLV(slices.Concat(first, second)))), 7000) {
		if role, _ := splice.Classify(m); role == splice.Header {
			headers = append(headers, m.Timestamp)
		}
	}
	if want := []uint32{0, 2000, 4000, 6000}; !slices.Equal(headers, want) {
		t.Errorf("sequence headers at %v; want %v", headers, want)
	}
}

func TestRecordingOfMediaMTXPlaysItsFirstTracks(t *testing.T) {
	tags := play(t, openSample(t, "hevc.mp4"), 2000)

	var recorded []splice.Message
	for _, m := range tags {
		if m.Type == splice.Video {
			m.Data = slices.Concat([]byte{m.Data[0] & 0x8f}, m.Data[1:])
		}
		recorded = append(recorded, m, splice.Message{Type: splice.Audio, Timestamp: m.Timestamp, Data: []byte("\x95\x01Opus\x01sound")})
	}

	again := play(t, open(t, write(t, asFLV(recorded))), 2000)
	if !reflect.DeepEqual(only(splice.Video, again), only(splice.Video, tags)) {
		t.Error("the recording gives other pictures than its source")
	}
}

func TestRareKeyFramesCauseAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		length, slowdown uint32
		warns            bool
	}{
		"4 s apart":     {2000, 4, false},
		"5 s apart":     {2000, 5, true},
		"one in a loop": {1000, 5, true},
	} {
		tags := play(t, openSample(t, "no-sound.mp4"), c.length)
		for i := range tags {
			tags[i].Timestamp *= c.slowdown
		}

		warnings := strings.Join(open(t, write(t, asFLV(tags))).Warnings(), "\n")
		if strings.Contains(warnings, "key frames are up to 5") != c.warns || (warnings != "") != c.warns {
			t.Errorf("%s: warnings %q", name, warnings)
		}
	}
}

func TestLoopContinuesAtAKeyFrame(t *testing.T) {
	for _, name := range []string{"clean.mp4", "no-sound.mp4", "sound-only.m4a"} {
		f := openSample(t, name)
		whole := play(t, f, 9000)

		for _, from := range []uint32{0, 1, 1000, 1500, 4700} {
			start := slices.IndexFunc(whole, func(m splice.Message) bool {
				role, _ := splice.Classify(m)
				return m.Timestamp >= from && (role == splice.KeyFrame || (role == splice.Frame && name == "sound-only.m4a"))
			})

			loop := f.LoopFrom(from)
			for want := whole[start:][:50]; len(want) > 0; {
				m, err := loop.Next()
				if role, _ := splice.Classify(m); role == splice.Header {
					continue
				}
				if err != nil || !reflect.DeepEqual(m, want[0]) {
					t.Fatalf("%s from %d ms: a frame at %d ms, %v; want the one at %d ms", name, from, m.Timestamp, err, want[0].Timestamp)
				}
				want = want[1:]
			}
		}
	}
}
