//go:build full

package tag_test

import (
	"encoding/binary"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/tag"
)

// encode runs ffmpeg once, and returns a reader of the files that it has written.
func encode(t *testing.T, options string) (read func(name string) []byte) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "ffmpeg", strings.Fields("-nostdin -v error -f lavfi "+options)...)
	cmd.Dir = t.TempDir()
	if output, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("ffmpeg (make deps installs it): %v: %s", err, output)
	}

	return func(name string) []byte {
		content, err := os.ReadFile(filepath.Join(cmd.Dir, name))
		if err != nil {
			t.Fatal(err)
		}
		return content
	}
}

func TestUnmarkedKeyFramesAreFound(t *testing.T) {
	const fileHead, frameHead, gop = 32, 12, " -g 4 -keyint_min 4 -cpu-used 8 -f ivf "
	read := encode(t, "-i testsrc2=s=64x48:d=0.4 -c:v libvpx"+gop+"vp08 -c:v libvpx-vp9"+gop+"vp09 -c:v libaom-av1"+gop+"av01")

	for _, fourCC := range []string{"vp08", "vp09", "av01"} {
		var format codec.Format
		var marks []byte
		for file := read(fourCC)[fileHead:]; len(file) > 0; {
			end := frameHead + binary.LittleEndian.Uint32(file)
			body := slices.Concat([]byte("\x83"+fourCC), file[frameHead:end])
			file = file[end:]

			part := tag.First(tag.Video, body)
			part.Update(&format)
			marks = append(marks, '0'+tag.Marked(tag.Video, body)[0]>>4&7)
		}

		if string(marks) != "1222122212" || format != (codec.Format{Codec: tag.CodecOf(fourCC), Width: 64, Height: 48}) {
			t.Errorf("%s has the frame types %s and %+v", fourCC, marks, format)
		}
	}
}

func TestFormatsOfSound(t *testing.T) {
	read := encode(t, "-i sine=d=0.2 -c:a aac -ar 32000 lc.flv -c:a aac -profile:a aac_main -ac 2 main.flv -c:a mp3 -ar 11025 mp3.flv "+
		"-c:a pcm_alaw -ar 8000 alaw.flv -c:a pcm_s16le -ar 22050 -ac 2 pcm.flv -ac 6 a.ac3 -ac 2 a.eac3 a.flac")
	heads := map[string]string{"a.ac3": "\x91ac-3", "a.eac3": "\x91ec-3", "a.flac": "\x90fLaC"}

	for name, want := range map[string]codec.Format{
		"lc.flv":   {Codec: codec.AAC, Profile: 2, SampleRate: 32000, Channels: 1},
		"main.flv": {Codec: codec.AAC, Profile: 1, SampleRate: 44100, Channels: 2},
		"mp3.flv":  {Codec: codec.MP3, Profile: 3, SampleRate: 11025, Channels: 1},
		"alaw.flv": {Codec: codec.PCMA, SampleRate: 8000, Channels: 1},
		"pcm.flv":  {Codec: "PCM", SampleRate: 22050, Channels: 2},
		"a.ac3":    {Codec: codec.AC3, SampleRate: 44100, Channels: 6},
		"a.eac3":   {Codec: codec.EAC3, SampleRate: 44100, Channels: 2},
		"a.flac":   {Codec: codec.FLAC, SampleRate: 44100, Channels: 1},
	} {
		body := append([]byte(heads[name]), read(name)...)
		if heads[name] == "" {
			_, metadata := flv.ReadTag(body[flv.HeaderSize:])
			first, _ := flv.ReadTag(body[flv.HeaderSize+metadata+flv.TagTrailerSize:])
			body = first.Data
		}

		var got codec.Format
		part := tag.First(tag.Audio, body)
		part.Update(&got)
		if got != want {
			t.Errorf("%s is %+v; want %+v", name, got, want)
		}
	}
}
