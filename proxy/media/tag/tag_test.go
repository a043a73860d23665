package tag_test

import (
	"bytes"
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

const (
	avcIDR  = "\x00\x00\x00\x02\x65\x88"
	hevcIDR = "\x00\x00\x00\x02\x26\x01"

	// twoCodecs has an extension, then unmarked H.265 with a delay of -1 ms, and H.264 with one of 40 ms.
	twoCodecs = "\x87\x02\x00\x00\x01\x06\x21" + "hvc1\x00\x00\x00\x09\xff\xff\xff" + hevcIDR + "avc1\x07\x00\x00\x09\x00\x00\x28" + avcIDR
)

func TestReceiversGetTheirTracks(t *testing.T) {
	const (
		first, second = "\x96\x01hvc1\x00\xff\xff\xff" + hevcIDR, "\x96\x01avc1\x07\x00\x00\x28" + avcIDR
		secondAlone   = "\x17\x01\x00\x00\x28" + avcIDR
	)

	var lineup tag.Lineup
	var bodies [][]byte
	for part := range tag.Parts(tag.Video, []byte(twoCodecs)) {
		lineup, _ = lineup.With(&part)
		bodies = append(bodies, tag.Marked(tag.Video, part.Alone()))
	}

	for receiver, want := range map[tag.Receiver][]string{
		{}:                                       {secondAlone},
		{Multitrack: true}:                       {secondAlone},
		{Named: tag.CodecsOf(codec.H265)}:        {"\x91hvc1\xff\xff\xff" + hevcIDR},
		{Multitrack: true, Named: tag.AllCodecs}: {first, second},
	} {
		var got []string
		for _, body := range bodies {
			if selected, ok := lineup.Select(receiver, tag.Video, body); ok {
				got = append(got, string(selected))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%+v gets %q; want %q", receiver, got, want)
		}
	}
}

func TestTheOnlyTrackReachesEveryReceiver(t *testing.T) {
	body := []byte("\x93hvc1" + hevcIDR)
	lineup, _ := tag.Lineup{}.With(new(tag.First(tag.Video, body)))

	if got, ok := lineup.Select(tag.Receiver{}, tag.Video, body); !ok || !bytes.Equal(got, body) {
		t.Errorf("got %q, %v; want the body unchanged", got, ok)
	}
}

func FuzzParts(f *testing.F) {
	for size := range len(twoCodecs) + 1 {
		f.Add([]byte(twoCodecs[:size]))
	}
	for _, body := range []string{"\x95\x10Opus\x00\x00\x00\x01a", "\x83av01\x0a\x02\x00\x00\x32\x01\x10", "\x83vp09\x82\x49\x83\x42\x00", "\x91ec-3\x0b\x77", "\x91ac-3\x0b\x77", "\x90hvc1", "\x2f\xff\xfb"} {
		f.Add([]byte(body))
	}

	f.Fuzz(func(t *testing.T, body []byte) {
		for _, tagType := range []uint8{tag.Audio, tag.Video} {
			for part := range tag.Parts(tagType, body) {
				part.Update(new(codec.Format))
				if !part.IsMultitrack() {
					continue
				}

				again := tag.First(tagType, part.Alone())
				if again.Kind != part.Kind || again.Track != part.Track || again.Delay != part.Delay || !bytes.Equal(again.Data, part.Data) {
					t.Errorf("%+v has become %+v", part, again)
				}
			}
		}
	})
}
