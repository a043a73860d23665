package describe_test

import (
	"encoding/hex"
	"math"
	"strings"
	"testing"

	"srsx/proxy/media/describe"
	"srsx/proxy/media/splice"
)

func unhex(s string) []byte {
	b, err := hex.DecodeString(strings.ReplaceAll(s, " ", ""))
	if err != nil {
		panic(err)
	}
	return b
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
