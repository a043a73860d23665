//go:build full

package mediafile

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"srsx/proxy/media/flv"
	"srsx/proxy/media/splice"
)

// Each sample is a name and ffmpeg's options for it. One process writes a whole list.
const (
	sources = "-f lavfi -i testsrc2=s=64x36:r=25:d=2 -f lavfi -i anoisesrc=r=48000:seed=1:d=2 -f lavfi -i anoisesrc=r=44100:seed=1:d=3"
	x264    = " -map 0 -c:v libx264 -preset veryfast -threads 1 -g 25 -sc_threshold 0 -bf 2 "
	noise   = " -c:a aac -aac_coder fast -b:a 32k "

	encoded = x264 + "-map 1" + noise + "clean.mp4" +
		x264 + "-map 2" + noise + "long-sound.mp4" +
		x264 + "-map 1 -af atrim=end=0.7 -ac 2" + noise + "short-sound.mp4" +
		x264 + "-map 1 -af atrim=end=0.7 -ac 6" + noise + "surround.mp4" +
		x264 + "-x264-params open-gop=1:b-adapt=0 open-gop.flv" +
		x264 + "-frames:v 1 one-picture.mp4" +
		x264 + "-map 1 -c:a pcm_s16le pcm.mov" +
		x264 + "-map 1 -ar 44100 -c:a libmp3lame mp3.flv" +
		x264 + "-map 1 -ar 44100 -c:a libmp3lame mp3.mp4" +
		" -map 0 -c:v libx265 -preset ultrafast -x265-params log-level=error:pools=none:keyint=25 -tag:v hvc1 -map 1" + noise + "hevc.mp4" +
		" -map 0 -c:v flv sorenson.flv" +
		" -map 0 -c:v mpeg4 mpeg4.mp4" +
		" -map 0 -c:v libvpx -deadline realtime -f webm webm.mp4" +
		" -map 0 -frames:v 1 -c:v png -f image2 png.mp4" +
		" -map 0 -frames:v 1 -c:v mjpeg -f image2 jpeg.mp4"

	copied = "-i clean.mp4 -ss 1.8 -i clean.mp4 -itsoffset 0.5 -i clean.mp4" +
		" -map 0 -c copy -movflags faststart moov-first.mp4" +
		" -map 0 -c copy clean.mov" +
		" -map 0 -c copy clean.flv" +
		" -map 0 -c copy -f flv flv.mp4" +
		" -map 0 -c copy -output_ts_offset 20000 late.flv" +
		" -map 0:a -map 0:v -map 0:a -c copy three-tracks.mp4" +
		" -map 0 -c copy -movflags negative_cts_offsets negative.mp4" +
		" -map 0 -c copy -movflags frag_keyframe+delay_moov fragments.mp4" +
		" -map 0 -c copy -frag_duration 200000 -movflags delay_moov+default_base_moof small-fragments.mp4" +
		" -map 0:a -map 0:a -map 0:v -c copy -movflags frag_keyframe+delay_moov+omit_tfhd_offset chained-fragments.mp4" +
		" -map 0 -c copy -movflags frag_keyframe+empty_moov empty-moov.mp4" +
		" -map 0:v -c copy no-sound.mp4" +
		" -map 0:a -c copy sound-only.m4a" +
		" -map 0:a -c copy sound-only.flv" +
		" -map 0 -ss 0.2 -c copy -copyinkf no-key-first.mp4" +
		" -map 0 -ss 0.2 -c copy -copyinkf no-key-first.flv" +
		" -map 0 -ss 1.2 -c copy -copyinkf no-key.mp4" +
		" -map 1 -c copy trimmed.mp4" +
		" -map 0:v -map 2:a -c copy delayed-sound.mp4" +
		" -map 0 -c copy -metadata:s:v rotate=90 rotated.mov" +
		" -map 0 -c copy -f mpegts ts.mp4" +
		" -map 0 -c copy -encryption_scheme cenc-aes-ctr -encryption_key " + zeroKey + " -encryption_kid " + zeroKey + " encrypted.mp4"

	zeroKey = "00000000000000000000000000000000"
)

// samples returns the content of all sample files, by name.
var samples = sync.OnceValues(func() (map[string][]byte, error) {
	dir, err := os.MkdirTemp("", "mediafile")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	for _, options := range []string{sources + encoded, copied} {
		cmd := exec.Command("ffmpeg", strings.Fields("-nostdin -v error "+options)...)
		cmd.Dir = dir
		if output, runErr := cmd.CombinedOutput(); runErr != nil {
			return nil, fmt.Errorf("ffmpeg (make deps installs it): %w: %s", runErr, output)
		}
	}
	entries, err := os.ReadDir(dir)
	all := make(map[string][]byte)
	for _, entry := range entries {
		all[entry.Name()], err = os.ReadFile(filepath.Join(dir, entry.Name()))
		if err != nil {
			break
		}
	}
	return all, err
})

func content(tb testing.TB, name string) []byte {
	tb.Helper()
	all, err := samples()
	if err != nil || all[name] == nil {
		tb.Fatalf("no sample %s: %v", name, err)
	}
	return bytes.Clone(all[name])
}

func write(tb testing.TB, data []byte) string {
	tb.Helper()
	path := filepath.Join(tb.TempDir(), "slate.mp4")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		tb.Fatal(err)
	}
	return path
}

func openPath(path string) (*File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}

	return New(file)
}

func open(tb testing.TB, path string) *File {
	tb.Helper()
	f, err := openPath(path)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = f.Close() })
	return f
}

func openSample(tb testing.TB, name string) *File {
	tb.Helper()
	return open(tb, write(tb, content(tb, name)))
}

// play returns the tags before a timestamp.
func play(tb testing.TB, f *File, until uint32) (tags []splice.Message) {
	tb.Helper()
	loop := f.Loop()
	for {
		m, err := loop.Next()
		if err != nil {
			tb.Fatal(err)
		}
		if m.Timestamp >= until {
			return tags
		}
		tags = append(tags, m)
	}
}

func asFLV(tags []splice.Message) []byte {
	var tracks flv.Tracks
	var body []byte
	for _, m := range tags {
		tracks |= flv.TracksOf(m.Type)
		body = flv.AppendTag(body, m)
	}
	return append(flv.AppendHeader(nil, tracks), body...)
}

// tagsOf returns the audio and video tags of an FLV sample.
func tagsOf(tb testing.TB, name string) (tags []splice.Message) {
	tb.Helper()
	var splitter flv.Splitter
	for rest := content(tb, name); len(rest) > 0; {
		m, size, err := splitter.Split(rest)
		if err != nil || size == 0 {
			tb.Fatalf("%s is not FLV: %v", name, err)
		}
		if flv.TracksOf(m.Type) != 0 {
			tags = append(tags, m)
		}
		rest = rest[size:]
	}
	return tags
}

func only(kind uint8, tags []splice.Message) (kept []splice.Message) {
	for _, m := range tags {
		role, _ := splice.Classify(m)
		if m.Type == kind && role != splice.Header {
			kept = append(kept, m)
		}
	}
	return kept
}
