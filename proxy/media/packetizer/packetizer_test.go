package packetizer_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format/rtph264"
	"github.com/bluenviron/gortsplib/v5/pkg/ntp"
	"github.com/pion/rtcp"
	"github.com/pion/rtp"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/packetizer"
	"srsx/proxy/media/splice"
	"srsx/proxy/media/tag"
)

const (
	sps       = "\x67\x42\xc0\x1e\xda"
	otherSPS  = "\x67\x64\x00\x28\xac"
	pps       = "\x68\xce\x3c\x80"
	idr       = "\x65key"
	slice     = "\x41inter"
	delimiter = "\x09\xf0"
	aacHeader = "\xaf\x00\x12\x10" // 44.1 kHz, stereo
	aacFrame  = "\xaf\x01sound"
)

func sound(ms uint32, body string) splice.Message {
	return splice.Message{Type: tag.Audio, Timestamp: ms, Data: []byte(body)}
}

func video(body string) splice.Message { return splice.Message{Type: tag.Video, Data: []byte(body)} }

func avcHeader(set string) splice.Message {
	return video("\x17\x00\x00\x00\x00\x01\x42\xc0\x1e\xff\xe1\x00\x05" + set + "\x01\x00\x04" + pps)
}

func picture(kind tag.Kind, ms uint32, delay int32, units ...string) splice.Message {
	body := tag.Head(codec.H264, kind, delay)
	for _, unit := range units {
		body = codec.AppendUnit(body, []byte(unit))
	}

	return splice.Message{Type: tag.Video, Timestamp: ms, Data: body}
}

// received is what a player gets on one track.
type received struct {
	packets []*rtp.Packet
	reports []rtcp.SenderReport
}

func play(t *testing.T, p *packetizer.Packetizer, messages ...splice.Message) (tracks [2]received) {
	t.Helper()

	var b []byte
	for _, m := range messages {
		b, _ = p.Append(b, m, time.Unix(1e9, 0))
	}

	for len(b) > 0 {
		to := &tracks[b[1]/2]
		packet := b[4:][:binary.BigEndian.Uint16(b[2:])]

		var err error
		if b[1]%2 == 0 {
			to.packets = append(to.packets, new(rtp.Packet))
			err = to.packets[len(to.packets)-1].Unmarshal(packet)
		} else {
			to.reports = append(to.reports, rtcp.SenderReport{})
			err = to.reports[len(to.reports)-1].Unmarshal(packet)
		}
		if err != nil || b[0] != '$' {
			t.Fatalf("malformed frame %x: %v", b, err)
		}

		b = b[4+len(packet):]
	}

	return tracks
}

type codecCase struct {
	header, frame splice.Message
	want          string // in the SDP
}

func codecCases() map[string]codecCase {
	hevcHeader := "\x90hvc1" + strings.Repeat("\x03", 23) +
		"\x20\x00\x01\x00\x03\x40\x01v" + "\x21\x00\x01\x00\x06\x42\x01sets" + "\x22\x00\x01\x00\x03\x44\x01p"

	return map[string]codecCase{
		"H.264": {
			avcHeader(sps), picture(tag.KeyFrame, 0, 0, idr),
			"H264/90000\r\na=fmtp:96 packetization-mode=1;profile-level-id=42C01E;sprop-parameter-sets=Z0LAHto=,aM48gA==\r\n",
		},
		"H.265": {
			video(hevcHeader), video("\x93hvc1\x00\x00\x00\x03\x26\x01k"),
			"H265/90000\r\na=fmtp:96 sprop-vps=QAF2;sprop-sps=QgFzZXRz;sprop-pps=RAFw\r\n",
		},
		"AV1":           {frame: video("\x91av01\x12\x00\x32\x02\x10k"), want: "96 AV1/90000\r\n"},
		"VP9":           {frame: video("\x91vp09\x82\x49\x83\x42\x00\x09\xf0\x05\x96\x00"), want: "96 VP9/90000\r\n"},
		"AAC":           {sound(0, aacHeader), sound(0, aacFrame), "config=1210\r\n"},
		"HE-AAC":        {sound(0, "\xaf\x00\x2b\x11\x88\x00"), sound(0, aacFrame), "MPEG4-GENERIC/24000/2\r\n"},
		"Opus":          {sound(0, "\x90OpusOpusHead\x01\x02"), sound(0, "\x91Opus\xfcsound"), "opus/48000/2\r\na=fmtp:97 sprop-stereo=1"},
		"MP3":           {frame: sound(0, "\x2f\xff\xfb\x90\x00sound"), want: "m=audio 0 RTP/AVP 14\r\n"},
		"A-law":         {frame: sound(0, "\x72sound"), want: "a=rtpmap:8 PCMA/8000\r\n"},
		"stereo mu-law": {frame: sound(0, "\x83sounds"), want: "a=rtpmap:97 PCMU/8000/2\r\n"},
	}
}

func TestEachCodecIsDescribedAndSent(t *testing.T) {
	for name, c := range codecCases() {
		p := packetizer.New([]splice.Message{c.header, c.frame})
		if sdp := string(p.Description()); !strings.Contains(sdp, c.want) {
			t.Errorf("%s: the description lacks %q:\n%s", name, c.want, sdp)
		}

		got := play(t, p, c.frame)[0].packets
		if len(got) != 1 || !bytes.HasSuffix(got[0].Payload, c.frame.Data[len(c.frame.Data)-2:]) {
			t.Errorf("%s: got %v; want one packet with the frame", name, got)
		}
	}
}

func TestOtherCodecsAreLeftOut(t *testing.T) {
	speex := sound(0, "\xb2sound")

	p := packetizer.New([]splice.Message{avcHeader(sps), speex})
	if bytes.Count(p.Description(), []byte("m=")) != 1 || !slices.Equal(p.LeftOut(), []string{"Speex"}) {
		t.Errorf("left out %q of:\n%s", p.LeftOut(), p.Description())
	}

	if sdp := packetizer.New([]splice.Message{speex}).Description(); sdp != nil {
		t.Errorf("a stream without tracks has the description %q", sdp)
	}
}

func TestKeyFramesCarryTheLatestParameterSets(t *testing.T) {
	large := idr + strings.Repeat("x", 5000)
	tracks := play(t, packetizer.New([]splice.Message{avcHeader(sps)}),
		picture(tag.KeyFrame, 0, 0, delimiter, large), picture(tag.Frame, 40, 0, slice),
		avcHeader(otherSPS), picture(tag.Frame, 80, 0, slice),
		picture(tag.KeyFrame, 120, 0, sps, pps, idr), picture(tag.KeyFrame, 160, 0, idr))

	decoder := rtph264.Decoder{PacketizationMode: 1}
	var got []string
	for _, packet := range tracks[0].packets {
		if packet.MarshalSize() > 1372 {
			t.Errorf("a packet has %d bytes", packet.MarshalSize())
		}
		if units, _, err := decoder.Decode2(packet); err == nil {
			got = append(got, string(bytes.Join(units, nil)))
		}
	}

	want := []string{sps + pps + large, slice, otherSPS + pps + slice, sps + pps + idr, sps + pps + idr}
	if !slices.Equal(got, want) {
		t.Errorf("got the pictures %.20q; want %.20q", got, want)
	}
}

func TestReportsGiveEachFrameItsTimeOfPresentation(t *testing.T) {
	for _, start := range []uint32{0, 1<<31 - 50, 1<<32 - 50} {
		tracks := play(t, packetizer.New([]splice.Message{avcHeader(sps), sound(0, aacHeader)}),
			picture(tag.KeyFrame, start, 40, idr), sound(start+30, aacFrame),
			picture(tag.Frame, start+40, 80, slice), picture(tag.Frame, start+80, 0, slice),
			picture(tag.KeyFrame, start+120, 40, idr), sound(start+3000, aacFrame))

		for report := range 3 { // at both key frames, and after a time without one
			var got [2][]int64
			for i, rate := range []time.Duration{90_000, 44_100} {
				r := tracks[i].reports[report]
				for _, packet := range tracks[i].packets {
					at := ntp.Decode(r.NTPTime).Add(time.Duration(int32(packet.Timestamp-r.RTPTime)) * time.Second / rate)
					got[i] = append(got[i], at.Round(time.Millisecond).UnixMilli()-1e12)
				}
			}

			if want := [2][]int64{{40, 120, 80, 160}, {30, 3000}}; !reflect.DeepEqual(got, want) {
				t.Errorf("from %d, report %d gives %v ms; want %v", start, report, got, want)
			}
		}
	}
}

func TestSoundHasNoGapsFromRounding(t *testing.T) {
	var frames []splice.Message
	for n := range uint32(100) {
		frames = append(frames, sound(n*1024*1000/44_100, aacFrame))
	}

	packets := play(t, packetizer.New([]splice.Message{sound(0, aacHeader)}), frames...)[0].packets
	for n := range frames {
		if at := packets[n].Timestamp - packets[0].Timestamp; at != uint32(n*1024) {
			t.Fatalf("frame %d starts at sample %d", n, at)
		}
	}
}

func TestOnlyAnotherFormatOfSoundIsAChange(t *testing.T) {
	for header, want := range map[string]error{aacHeader + "\x56\xe5\x00": nil, "\xaf\x00\x11\x90": packetizer.ErrChanged} {
		p := packetizer.New([]splice.Message{sound(0, aacHeader)})
		play(t, p, sound(0, header))

		if _, err := p.Append(nil, sound(0, aacFrame), time.Now()); !errors.Is(err, want) {
			t.Errorf("after the header %x: %v; want %v", header, err, want)
		}
	}
}

func FuzzFramesAreWellFormed(f *testing.F) {
	for _, c := range codecCases() {
		f.Add(c.frame.Type, c.header.Data, c.frame.Data, uint16(3000))
	}

	f.Fuzz(func(t *testing.T, tagType uint8, header, frame []byte, padding uint16) {
		messages := []splice.Message{
			{Type: tagType, Data: header},
			{Type: tagType, Data: frame},
			{Type: tagType, Data: slices.Concat(frame, make([]byte, padding))},
		}

		p := packetizer.New(messages)
		play(t, p, messages...)
		p.Description()
	})
}
