package remux_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts"
	"github.com/bluenviron/mediacommon/v2/pkg/formats/mpegts/codecs"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/flv"
	"srsx/proxy/media/remux"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
	"srsx/proxy/media/ts"
)

const (
	sps, pps = "\x67\x42\xc0\x1e\xda\x05\x07\xe8\x40", "\x68\xce\x3c\x80"

	avcHeader = "\x17\x00\x00\x00\x00" + "\x01\x42\xc0\x1e\xff" + "\xe1\x00\x09" + sps + "\x01\x00\x04" + pps
	aacHeader = "\xaf\x00\x12\x10"
	mp3Frame  = "\x2f\xff\xfb\x90\x00"
)

func video(at uint32, data string) splice.Message {
	return splice.Message{Type: splice.Video, Timestamp: at, Data: []byte(data)}
}

func audio(at uint32, data string) splice.Message {
	return splice.Message{Type: splice.Audio, Timestamp: at, Data: []byte(data)}
}

func picture(name string, kind tag.Kind, at uint32, delay int32, unit []byte) splice.Message {
	return video(at, string(codec.AppendUnit(tag.Head(name, kind, delay), unit)))
}

func mux(messages ...splice.Message) (b []byte) {
	var m remux.Muxer
	for _, message := range messages {
		b = m.Append(b, message)
	}

	return b
}

// demux describes each frame as another library reads it. Times are in ms.
func demux(t *testing.T, b []byte) (pictures, sounds []string) {
	t.Helper()

	reader := &mpegts.Reader{R: bytes.NewReader(b)}
	if err := reader.Initialize(); err != nil {
		t.Fatal(err)
	}
	reader.OnDecodeError(func(err error) { t.Error(err) })

	onPicture := func(pts, dts int64, units [][]byte) error {
		pictures = append(pictures, fmt.Sprintf("%d %d %x", dts/ts.TicksPerMS, pts/ts.TicksPerMS, units))
		return nil
	}

	for _, track := range reader.Tracks() {
		switch track.Codec.(type) {
		case *codecs.H264:
			reader.OnDataH264(track, onPicture)
		case *codecs.H265:
			reader.OnDataH265(track, onPicture)
		case *codecs.MPEG4Audio:
			reader.OnDataMPEG4Audio(track, func(pts int64, units [][]byte) error {
				sounds = append(sounds, fmt.Sprintf("%d %x", pts/ts.TicksPerMS, units))
				return nil
			})
		}
	}

	for {
		err := reader.Read()
		if errors.Is(err, io.EOF) {
			return pictures, sounds
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestFramesOfEverySizeArriveWhole(t *testing.T) {
	sizes := []int{70_000} // beyond the length of a PES packet
	for size := 2; size < 2*ts.PacketSize; size++ {
		sizes = append(sizes, size)
	}

	messages := []splice.Message{video(0, avcHeader), audio(0, aacHeader), picture(codec.H264, tag.KeyFrame, 0, 0, []byte("\x65key"))}
	wantPictures := []string{fmt.Sprintf("100 100 %x", []string{sps, pps, "\x65key"})}
	var wantSounds []string

	for i, size := range sizes {
		at := uint32(40 * (i + 1))
		unit := bytes.Repeat([]byte{0x41}, size)
		sound := unit[:min(size, 500)]

		messages = append(messages, picture(codec.H264, tag.Frame, at, 80, unit), audio(at, "\xaf\x01"+string(sound)))
		wantPictures = append(wantPictures, fmt.Sprintf("%d %d [%x]", at+100, at+180, unit))
		wantSounds = append(wantSounds, fmt.Sprintf("%d [%x]", at+100, sound))
	}

	pictures, sounds := demux(t, mux(messages...))
	if !slices.Equal(pictures, wantPictures) || !slices.Equal(sounds, wantSounds) {
		t.Errorf("got %d pictures and %d sounds, which are not the %d and %d that were sent", len(pictures), len(sounds), len(wantPictures), len(wantSounds))
	}
}

func TestH265GetsItsParameterSets(t *testing.T) {
	const set, slice = "\x42\x01set", "\x26\x01key"

	record := string(make([]byte, 21)) + "\x03\x01" + "\xa1\x00\x01\x00\x05" + set
	header := video(0, string(tag.Head(codec.H265, tag.Header, 0))+record)

	pictures, _ := demux(t, mux(header, picture(codec.H265, tag.KeyFrame, 0, 0, []byte(slice))))
	if want := fmt.Sprintf("100 100 %x", []string{set, slice}); !slices.Equal(pictures, []string{want}) {
		t.Errorf("pictures = %q; want %q", pictures, want)
	}
}

func TestLateTrackIsAnnouncedByANewVersion(t *testing.T) {
	const pmtPID, versionAt = 0x1001, 2

	var announced []string
	b := mux(video(0, avcHeader), picture(codec.H264, tag.KeyFrame, 0, 0, []byte("\x65key")), audio(10, mp3Frame), audio(36, mp3Frame))

	for packet := range slices.Chunk(b, ts.PacketSize) {
		if ts.PID(packet) != pmtPID {
			continue
		}

		parts := []string{strconv.Itoa(int(ts.Section(ts.Payload(packet))[versionAt] >> 1 & 0x1f))}
		for s := range ts.Streams(ts.StreamList(ts.Payload(packet))) {
			parts = append(parts, s.Codec)
		}
		announced = append(announced, strings.Join(parts, " "))
	}

	if want := []string{"0 H.264", "1 H.264 MP3"}; !slices.Equal(announced, want) {
		t.Errorf("tables = %q; want %q", announced, want)
	}
}

func TestUnknownAndCutMessagesAreLeftOut(t *testing.T) {
	b := mux(
		video(0, ""), audio(0, ""), splice.Message{Type: splice.Data, Data: []byte("x")},
		video(0, "\x17"), video(0, "\x90hvc1\x00"), video(0, "\x12\x00\x00\x00\x00\x01\x02"),
		video(0, "\x17\x01\x00\x00\x00\x00\x00\x00\x02\x65\x01"), // before any header
		video(0, "\x17\x00\x00\x00\x00\x01\x42\x00\x1e\xff\xff\xff\xff"),
		audio(0, "\xaf\x00\xff\xff"), audio(0, "\xaf\x01\x01\x02"), audio(0, "\x72\x01\x02"),
	)
	if len(b) != 0 {
		t.Errorf("got %d bytes; want none", len(b))
	}
}

func TestBodyMayBeCutAnywhere(t *testing.T) {
	messages := []splice.Message{video(0, avcHeader), audio(0, aacHeader), picture(codec.H264, tag.KeyFrame, 0, 0, []byte("\x65key")), audio(5, "\xaf\x01sound")}
	whole := flv.AppendHeader(nil, flv.Audio|flv.Video)
	for _, m := range messages {
		whole = flv.AppendTag(whole, m)
	}

	for size := 1; size <= len(whole); size++ {
		var body remux.Body
		var got []byte
		var err error

		for piece := range slices.Chunk(whole, size) {
			got, err = body.Append(got, piece)
			if err != nil {
				t.Fatal(err)
			}
		}

		if !bytes.Equal(got, mux(messages...)) {
			t.Fatalf("pieces of %d bytes give other packets", size)
		}
	}

	if _, err := new(remux.Body).Append(nil, []byte("<html>")); err == nil {
		t.Error("a page passes for FLV")
	}
}

func FuzzMuxer(f *testing.F) {
	f.Add(uint8(splice.Video), []byte(avcHeader), []byte("\x17\x01\x00\x00\x00\x00\x00\x00\x02\x65\x01"))
	f.Add(uint8(splice.Video), []byte("\x17\x00\x00\x00\x00\x01\x42\x00\x1e\xff\xe1\x00\x00\x01\x00\x00"), []byte("\x27\x01\xff\xff\xff\xff\xff\xff\xff"))
	f.Add(uint8(splice.Audio), []byte(aacHeader), []byte("\xaf\x01\x00"))

	f.Fuzz(func(t *testing.T, kind uint8, header, data []byte) {
		b := mux(splice.Message{Type: kind, Data: header}, splice.Message{Type: kind, Timestamp: 0xffffffff, Data: data})
		if len(b)%ts.PacketSize != 0 {
			t.Fatalf("%d bytes are no whole number of packets", len(b))
		}
	})
}
