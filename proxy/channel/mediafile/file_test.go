//go:build full

package mediafile

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/proxy/media/splice"
)

// refusal is a file that cannot be played.
type refusal struct {
	data    []byte
	cause   string
	repairs bool // the message has a command
}

func refusals(t *testing.T) map[string]refusal {
	t.Helper()
	clean := content(t, "clean.mp4")
	tags := tagsOf(t, "clean.flv")
	openGOP := tagsOf(t, "open-gop.flv")
	return map[string]refusal{
		"empty":        {nil, "the file is empty", false},
		"text":         {[]byte("secret: 1\n"), "it is text", false},
		"web page":     {[]byte("<!DOCTYPE html><title>404</title>"), "it is a web page", false},
		"LFS":          {[]byte("version https://git-lfs.github.com/spec/v1\n"), "git lfs pull", false},
		"no moov":      {clean[:len(clean)/2], "(the moov box) is missing or cut off", false},
		"half a moov":  {clean[:len(clean)-200], "(the moov box) is missing or cut off", false},
		"only a start": {content(t, "clean.flv")[:40], "cut off before its first frame", false},
		"encrypted":    {content(t, "encrypted.mp4"), "it is encrypted", false},
		"PNG":          {content(t, "png.mp4"), "it is a PNG picture", true},
		"JPEG":         {content(t, "jpeg.mp4"), "it is a JPEG picture", true},
		"WebM":         {content(t, "webm.mp4"), "it is WebM", true},
		"MPEG-TS":      {content(t, "ts.mp4"), "it is MPEG-TS", true},
		"MPEG-4":       {content(t, "mpeg4.mp4"), "the picture is MPEG-4 Visual", true},
		"Sorenson":     {content(t, "sorenson.flv"), "the picture is Sorenson H.263", true},
		"PCM":          {content(t, "pcm.mov"), "the sound is PCM", true},
		"MP3 in FLV":   {content(t, "mp3.flv"), "the sound is MP3", true},
		"MP3 in MP4":   {content(t, "mp3.mp4"), "the sound is MP3", true},
		"rotated":      {content(t, "rotated.mov"), "rotate the picture", true},
		"no key frame": {content(t, "no-key.mp4"), "no key frame", false},
		"no IDR":       {asFLV(slices.Concat(openGOP[:1], openGOP[5:])), "no key frame (IDR)", true},
		"two in one":   {asFLV(slices.Concat(tags, tags)), "jump by -1.96s", true},
	}
}

func TestRefusalsNameTheCause(t *testing.T) {
	for name, r := range refusals(t) {
		path := write(t, r.data)
		_, err := openPath(path)
		if err == nil {
			t.Errorf("%s is accepted", name)
			continue
		}
		text := err.Error()
		if !strings.HasPrefix(text, path+": ") || !strings.Contains(text, r.cause) || strings.Contains(text, "secret") {
			t.Errorf("%s: %q; want the path and %q", name, text, r.cause)
		}
		if r.repairs && !strings.Contains(text, "-i "+shellQuote(path)) {
			t.Errorf("%s: %q; want an ffmpeg command", name, text)
		}
	}
}

func TestWhatIsNoFile(t *testing.T) {
	dir := t.TempDir()
	for path, cause := range map[string]string{
		dir:                            "it is a folder",
		filepath.Join(dir, "gone.mp4"): "no such file",
		os.DevNull:                     "it is not a regular file",
	} {
		_, err := openPath(path)
		if err == nil || !strings.Contains(err.Error(), path+": "+cause) {
			t.Errorf("openPath(%q) = %v; want %q", path, err, cause)
		}
	}
}

func TestACutOffFilePlaysWhatItHas(t *testing.T) {
	for _, name := range []string{"moov-first.mp4", "fragments.mp4", "clean.flv"} {
		whole := content(t, name)
		f := open(t, write(t, whole[:len(whole)*3/4]))
		if warnings := f.Warnings(); len(warnings) != 1 || !strings.Contains(warnings[0], "cut off") {
			t.Errorf("%s: warnings %q", name, warnings)
		}
		pictures, _ := decode(t, asFLV(play(t, f, 4000)))
		if len(pictures) < 90 {
			t.Errorf("%s: %d pictures in 4 s", name, len(pictures))
		}
	}
}

// A kubelet links the file through the folder ..data, and updates it by renaming a new link.
func TestAVolumeOfKubernetes(t *testing.T) {
	volume := t.TempDir()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	update := func(name string) string {
		folder := filepath.Dir(write(t, content(t, name)))
		must(os.Symlink(folder, filepath.Join(volume, "..data_tmp")))
		must(os.Rename(filepath.Join(volume, "..data_tmp"), filepath.Join(volume, "..data")))
		return folder
	}
	old := update("clean.mp4")
	path := filepath.Join(volume, "slate.mp4")
	must(os.Symlink("..data/slate.mp4", path))
	f := open(t, path)
	if f.Replaced() {
		t.Error("the file counts as replaced before the update")
	}

	update("no-sound.mp4")
	must(os.RemoveAll(old))
	if !f.Replaced() || len(only(splice.Audio, play(t, f, 3000))) == 0 {
		t.Error("want a replaced file that still plays")
	}
	if got := open(t, path).String(); got != "H.264, 2s" {
		t.Errorf("the new file is %s", got)
	}
}

func TestAnOverwrittenFileStops(t *testing.T) {
	path := write(t, content(t, "no-sound.mp4"))
	loop := open(t, path).Loop()
	err := os.WriteFile(path, content(t, "clean.flv"), 0o600)
	for i := 0; i < 2 && err == nil; i++ { // the sequence header is in memory
		_, err = loop.Next()
	}
	if err == nil || !strings.Contains(err.Error(), "changed while it was playing") {
		t.Errorf("Next() = %v", err)
	}
}

func TestHugeCountsAreRefusedAtOnce(t *testing.T) {
	for name, kind := range map[string]string{"clean.mp4": "stsz", "fragments.mp4": "trun"} {
		data := content(t, name)
		body := data[bytes.Index(data, []byte(kind))+4:]
		// Neither a run without flags nor a table of one size needs room for its entries.
		binary.BigEndian.PutUint64(body, 1<<31)
		binary.BigEndian.PutUint32(body[8:], 1<<31)
		_, err := openPath(write(t, data))
		if err == nil || !strings.Contains(err.Error(), "more than 1000000 frames") {
			t.Errorf("%s: %v", kind, err)
		}
	}
}

func TestDisabledTracks(t *testing.T) {
	data := content(t, "clean.mp4")
	const atLowFlags = len("tkhd") + 3
	data[bytes.LastIndex(data, []byte("tkhd"))+atLowFlags] = 0
	if got := open(t, write(t, data)).String(); got != "H.264, 2s" {
		t.Errorf("with disabled sound: %s", got)
	}
	data[bytes.Index(data, []byte("tkhd"))+atLowFlags] = 0
	if got := open(t, write(t, data)).String(); got != "H.264 and AAC, 2s" {
		t.Errorf("without any enabled track: %s", got)
	}
}

func TestShellQuote(t *testing.T) {
	if got := shellQuote("/my files/it's $HOME.mp4"); got != `'/my files/it'\''s $HOME.mp4'` {
		t.Errorf("shellQuote = %s", got)
	}
}

var fuzzed = []string{"moov-first.mp4", "clean.mov", "fragments.mp4", "clean.flv", "sound-only.m4a", "hevc.mp4"}

func FuzzOpen(f *testing.F) {
	for _, name := range fuzzed {
		f.Add(content(f, name))
	}
	f.Fuzz(requireOrderOrRefusal)
}

func TestDamagedFiles(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, name := range fuzzed {
		for range 60 {
			data := content(t, name)
			structure := data[max(0, bytes.Index(data, []byte("moov"))):]
			for range 1 + r.IntN(4) {
				structure[r.IntN(min(len(structure), 2500))] = []byte{0, 1, 0x7f, 0xff}[r.IntN(4)]
			}
			requireOrderOrRefusal(t, data)
		}
	}
}

// requireOrderOrRefusal fails if a file is accepted, and its feed is out of order or stands still.
func requireOrderOrRefusal(t *testing.T, data []byte) {
	t.Helper()
	_, err := readIndex(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))))
	if err != nil {
		return
	}
	f := open(t, write(t, data))
	loop := f.Loop()
	var last uint32
	for range 2*f.index.counted + 10 {
		m, err := loop.Next()
		if err != nil || m.Timestamp < last {
			t.Fatalf("timestamp %d follows %d: %v", m.Timestamp, last, err)
		}
		last = m.Timestamp
	}
	if last == 0 {
		t.Fatal("the time stands still")
	}
}
