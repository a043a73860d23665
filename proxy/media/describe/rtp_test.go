package describe_test

import (
	"encoding/binary"
	"slices"
	"testing"

	"srsx/proxy/media/describe"
)

const answer = "v=0\r\nm=audio 9 UDP/TLS/RTP/SAVPF 111\r\na=rtpmap:111 opus/48000/2\r\n" +
	"m=video 9 UDP/TLS/RTP/SAVPF 96 97\r\na=rtpmap:96 H264/90000\r\na=rtpmap:97 rtx/90000\r\n"

// rtpPacket has an extension of 8 bytes, and an SSRC that equals its payload type.
func rtpPacket(payloadType uint8, sequence uint16, timestamp uint32, size int) []byte {
	b := binary.BigEndian.AppendUint16([]byte{0x90, payloadType}, sequence)
	b = binary.BigEndian.AppendUint32(b, timestamp)
	b = append(b, 0, 0, 0, payloadType, 0xbe, 0xde, 0, 1, 0, 0, 0, 0)
	return append(b, make([]byte, size)...)
}

func TestRTPIsDescribedByItsHeaders(t *testing.T) {
	for _, order := range [][]uint32{{0, 1, 2}, {2, 0, 1}} {
		var r describe.Reader
		r.SetFormats(describe.FormatsOf([]byte(answer)))
		sequence := uint16(65_500)
		start := uint32(1<<32 - 90_000)
		var missing, pictures int
		for i := range uint32(91) {
			timestamp := start
			if i > 0 {
				timestamp += (1 + (i-1)/3*3 + order[(i-1)%3]) * 3000
			}
			if i == 40 {
				sequence += 2
			}
			for range 2 {
				p := r.RTP(rtpPacket(96, sequence, timestamp, 1000))
				sequence++
				missing += p.Missing
				if p.StartsFrame && p.IsVideo {
					pictures++
				}
			}
			r.RTP(rtpPacket(96, sequence-5, timestamp-6000, 1000)) // sent again
			r.RTP(rtpPacket(97, uint16(i), timestamp, 1000))
			r.RTP(rtpPacket(111, uint16(i), i*960, 100))
			r.RTP([]byte{0x80, 200, 0, 6, 0, 0, 0, 96, 1, 2, 3, 4}) // RTCP
		}
		want := []describe.Track{
			{Kind: describe.Video, Codec: describe.H264, FrameRate: 30, BitRate: 480_000, BFrames: order[0] != 0},
			{Kind: describe.Audio, ID: 2, Codec: describe.Opus, SampleRate: 48_000, BitRate: 40_000},
		}
		got := r.Media().Tracks
		if len(got) == 2 && got[0].BitRate/20_000 == 24 {
			got[0].BitRate = want[0].BitRate
		}
		if !slices.Equal(got, want) || missing != 2 || pictures != 91 {
			t.Errorf("order %v: %#v with %d missing and %d pictures; want %#v with 2 and 91", order, got, missing, pictures, want)
		}
	}
}

func TestLossIsCountedAtAHighBitRate(t *testing.T) {
	var r describe.Reader
	r.SetFormats(describe.FormatsOf([]byte(answer)))

	missing := 0
	for _, sequence := range []uint16{0, 5000, 3000, 5001} { // an outage of 2 s, and a late repair
		missing += r.RTP(rtpPacket(96, sequence, 36*uint32(sequence), 1200)).Missing
	}

	if missing != 4999 {
		t.Errorf("%d packets are missing; want 4999", missing)
	}
}

func FuzzRTP(f *testing.F) {
	f.Add([]byte(answer), rtpPacket(96, 1, 0, 10), rtpPacket(96, 2, 90_000, 10))
	f.Add([]byte("a=rtpmap:8 PCMA/1"), rtpPacket(8, 1, 0, 0), rtpPacket(8, 9, 1<<31, 0))
	f.Fuzz(func(t *testing.T, sdp, a, b []byte) {
		var r describe.Reader
		r.SetFormats(describe.FormatsOf(sdp))
		for _, p := range [][]byte{a, b, a} {
			r.RTP(p)
		}
		checkBounds(t, r.Media())
	})
}
