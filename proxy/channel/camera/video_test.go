package camera

import (
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5/pkg/format"
	"github.com/pion/rtp"

	"srsx/proxy/media/tag"
)

func TestDecodingTimesAreEvenWithBFrames(t *testing.T) {
	const frame = 40 * time.Millisecond

	for _, announced := range []int{0, 2} {
		var order decodingOrder
		var last time.Duration
		for n := range 40 {
			shown := time.Second + time.Duration(n/4*4+[]int{4, 2, 1, 3}[n%4])*frame
			decoded := order.timeOf(shown, announced)

			hasSettled := n > 8
			isLate := decoded > shown && hasSettled
			if decoded <= last || isLate || (hasSettled && decoded-last != frame) {
				t.Fatalf("depth %d: picture %d is shown at %s, and decoded at %s after %s", announced, n, shown, decoded, last)
			}
			last = decoded
		}
	}
}

func TestPicturesAndHeadersNeedNoTrueMarkers(t *testing.T) {
	const sps, otherSPS, pps, key, frame = "\x67\x42\xc0\x0b", "\x67\x42\xc0\x1f", "\x68\xce", "\x65\x88", "\x41\x9a"
	pictures := [][]string{{key}, {sps, pps, key}, {frame}, {sps, pps, key}, {otherSPS, pps, key}, {sps}}
	want := []tag.Kind{tag.Header, tag.KeyFrame, tag.Frame, tag.KeyFrame, tag.Header, tag.KeyFrame}

	for _, marker := range []bool{false, true} {
		v, _ := newTrack(&format.H264{}, &timeline{})
		var got []tag.Kind
		for n, units := range pictures {
			for _, unit := range units {
				packet := &rtp.Packet{Header: rtp.Header{Marker: marker, Timestamp: uint32(n * 3600)}, Payload: []byte(unit)}
				for _, m := range v.read(packet, time.Now()) {
					got = append(got, tag.First(m.Type, m.Data).Kind)
				}
			}
		}

		if !slices.Equal(got, want) {
			t.Errorf("all markers %t: got %v; want %v", marker, got, want)
		}
	}
}

func FuzzVideo(f *testing.F) {
	f.Add([]byte("\x67\x42\xc0\x0b"), []byte("\x65\x88"))
	f.Add([]byte("\x42\x01\x01"), []byte("\x26\x01\xaf"))

	f.Fuzz(func(_ *testing.T, first, second []byte) {
		for _, announced := range []format.Format{&format.H264{PPS: []byte{0x68, 1}}, &format.H265{VPS: []byte{0x40, 1}, PPS: []byte{0x44, 1}}} {
			v, _ := newTrack(announced, &timeline{})
			v.read(&rtp.Packet{Payload: first}, time.Now())
			v.read(&rtp.Packet{Header: rtp.Header{Marker: true, SequenceNumber: 1}, Payload: second}, time.Now())
		}
	})
}
