//go:build full

package camera

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
	"srsx/test/kit/cameratest"
	"srsx/test/kit/clips"
)

func TestPicturesOfTwoServersDecodeAsTheOriginal(t *testing.T) {
	t.Parallel()

	const pictures = 25 // one GOP

	for _, kind := range []clips.Kind{{Name: "h264"}, {Name: "h264", BFrames: true}, {Name: "h265", HEVC: true, BFrames: true}} {
		t.Run(fmt.Sprint(kind.Name, " B-frames ", kind.BFrames), func(t *testing.T) {
			t.Parallel()

			kind.GOP = time.Second
			clip := clips.Make(t, kind, 4*time.Second)
			want := checksums(t, clip.TS(t), "v", pictures)

			withSound := record(t, kind, startGStreamer(t, clip), 2*pictures)
			setsInStream := record(t, kind, cameratest.Start(t, cameratest.Config{Clip: clip}).Address, 2*pictures)
			for server, media := range map[string][]byte{"GStreamer": withSound, "gortsplib": setsInStream} {
				if got := checksums(t, media, "v", pictures); got != want {
					t.Errorf("%s: the pictures are\n%s\nwant\n%s", server, got, want)
				}
			}
			checksums(t, withSound, "a", pictures)
		})
	}
}

func startGStreamer(t *testing.T, clip *clips.Clip) (address string) {
	t.Helper()

	file := filepath.Join(t.TempDir(), "clip.mkv")
	ffmpeg(t, clip.TS(t), "-c:v", "copy", "-c:a", "aac", file)

	const pipeline = "( filesrc location=%q ! matroskademux name=file file.video_0 ! queue ! rtp%spay name=pay0 " +
		"file.audio_0 ! queue ! rtpmp4gpay name=pay1 pt=97 )"
	server := exec.CommandContext(t.Context(), "/usr/bin/python3", "testdata/server.py", fmt.Sprintf(pipeline, file, clip.Name))
	server.Stderr = os.Stderr
	output, _ := server.StdoutPipe()
	err := server.Start()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() })

	var port int
	_, err = fmt.Fscan(output, &port)
	if err != nil {
		t.Fatalf("GStreamer's RTSP server does not start: %v; run make deps", err)
	}

	return fmt.Sprintf("rtsp://127.0.0.1:%d/stream1", port)
}

// record returns MPEG-TS with some pictures, from the first key frame on. ffmpeg before 6.1 reads no H.265 in FLV.
func record(t *testing.T, kind clips.Kind, address string, pictures int) []byte {
	t.Helper()

	source, err := play(t, NewClient(&net.Dialer{}), address)
	if err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(time.Minute, func() { source.end(errNoPicture) }).Stop()

	var file bytes.Buffer
	var sets [][]byte
	writer, err := clips.NewTSWriter(&file, kind)
	for pictures > 0 && err == nil {
		m, failure := source.Next()
		p := tag.First(m.Type, m.Data)
		at := time.Duration(m.Timestamp) * time.Millisecond

		switch {
		case failure != nil:
			err = failure
		case m.Type == tag.Video && p.Kind == tag.Header:
			sets, _ = codec.ParameterSets(p.Codec, p.Data)
		case m.Type == tag.Video && sets != nil:
			units := slices.AppendSeq(slices.Clone(sets), codec.Units(p.Data))
			err = writer.Write(clips.Frame{DTS: at, PTS: at + time.Duration(p.Delay)*time.Millisecond, Units: units})
			pictures--
		case m.Type == tag.Audio && p.IsFrame():
			err = writer.Write(clips.Frame{Track: clips.Sound, DTS: at, PTS: at, Units: [][]byte{p.Data}})
		}
	}
	if err != nil {
		t.Fatal(err)
	}

	return file.Bytes()
}

// checksums decodes the first frames of a track, and returns the time and the checksum of each.
func checksums(t *testing.T, media []byte, track string, frames int) string {
	t.Helper()

	output := ffmpeg(t, media, "-map", "0:"+track, "-frames", strconv.Itoa(frames), "-vf", "setpts=PTS-STARTPTS",
		"-vsync", "passthrough", "-enc_time_base:v", "1/25", "-f", "framecrc", "-")

	var lines []string
	for line := range strings.Lines(output) {
		if fields := strings.Split(line, ","); fields[0] == "0" {
			lines = append(lines, fields[2]+fields[5])
		}
	}
	if len(lines) != frames {
		t.Fatalf("track %s has %d frames; want %d", track, len(lines), frames)
	}

	return strings.Join(lines, "")
}

func ffmpeg(t *testing.T, input []byte, options ...string) string {
	t.Helper()

	command := exec.CommandContext(t.Context(), "ffmpeg", append([]string{"-v", "error", "-i", "-"}, options...)...)
	command.Stdin = bytes.NewReader(input)
	command.Stderr = t.Output()
	output, err := command.Output()
	if err != nil {
		t.Fatal(err)
	}

	return string(output)
}
