package camera

import (
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

func TestDecodingTimesAreEvenWithBFrames(t *testing.T) {
	const frame = 40 * time.Millisecond

	for _, announced := range []int{0, 2} {
		var order decodingOrder
		var last time.Duration
		for n := range 1000 {
			shown := time.Second + time.Duration(n/4*4+[]int{4, 2, 1, 3}[n%4])*frame
			decoded := order.timeOf(shown, announced)

			dropsFirstGuess := announced == 0 && n == 258 // that was one picture too deep
			hasSettled := n > 8 && !dropsFirstGuess
			isLate := decoded > shown && hasSettled
			if decoded <= last || isLate || (hasSettled && decoded-last != frame) {
				t.Fatalf("depth %d: picture %d is shown at %s, and decoded at %s after %s", announced, n, shown, decoded, last)
			}
			last = decoded
		}
	}
}

func TestReorderDepthFallsWhenPicturesAreInOrderAgain(t *testing.T) {
	const frame = 40 * time.Millisecond

	for _, announced := range []int{0, 2} {
		order := decodingOrder{depth: maxReorder}
		var delay time.Duration
		for shown := time.Second; shown < time.Minute; shown += frame {
			delay = shown - order.timeOf(shown, announced)
		}

		if delay != time.Duration(announced)*frame {
			t.Errorf("depth %d: after a minute, a picture is shown %s after it is decoded", announced, delay)
		}
	}
}

func TestMarkerIsTrustedAgainAfterAKeyFrameWithoutAWrongOne(t *testing.T) {
	const gop = 400 // pictures; longer than calmTime

	out := &output{now: time.Now()}
	v := newVideo(out, codec.H264, format{})
	for n := range 3 * gop {
		out.now = out.now.Add(40 * time.Millisecond)
		stamp := uint32(n * 3600)
		if n%gop == 0 {
			v.read(packet{isMarked: n < 2*gop, stamp: stamp, payload: []byte("\x65\x88")})
			v.read(packet{isMarked: true, stamp: stamp, payload: []byte("\x65\x08")})
		} else {
			v.read(packet{isMarked: true, stamp: stamp, payload: []byte("\x41\x9a")})
		}

		if waits := v.next.hasSlice; waits != (n <= 2*gop) {
			t.Fatalf("picture %d waits for the next one: %t", n, waits)
		}
	}
}

func TestPicturesAndHeadersNeedNoTrueMarkers(t *testing.T) {
	const sps, otherSPS, pps, key, intra, frame = "\x67\x42\xc0\x0b", "\x67\x42\xc0\x1f", "\x68\xce", "\x65\x88", "\x41\x88", "\x41\x9a"

	for _, c := range []struct {
		pictures [][]string
		want     []tag.Kind
	}{
		{
			[][]string{{key}, {sps, pps, key}, {intra}, {sps, pps, key}, {otherSPS, pps, key}, {sps}},
			[]tag.Kind{tag.Header, tag.KeyFrame, tag.Frame, tag.KeyFrame, tag.Header, tag.KeyFrame},
		},
		{ // a camera without IDR pictures
			[][]string{{sps, pps, intra}, {frame}, {intra}, {sps}},
			[]tag.Kind{tag.Header, tag.KeyFrame, tag.Frame, tag.KeyFrame},
		},
	} {
		for _, marker := range []bool{false, true} {
			out := &output{now: time.Now()}
			v := newVideo(out, codec.H264, format{})
			for n, units := range c.pictures {
				for _, unit := range units {
					v.read(packet{isMarked: marker, stamp: uint32(n * 3600), payload: []byte(unit)})
				}
			}

			var got []tag.Kind
			for _, m := range out.queue {
				got = append(got, tag.First(m.Type, m.Data).Kind)
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("all markers %t: got %v; want %v", marker, got, c.want)
			}
		}
	}
}

func TestEachPPSOfTheDescriptionReachesTheDecoder(t *testing.T) {
	out := &output{now: time.Now()}
	v := newVideo(out, codec.H264, format{fmtp: "sprop-parameter-sets=Z0LACw==,aM4=,aFM="})
	v.read(packet{payload: []byte("\x65\x88")})
	v.finish()

	all := string(out.queue[0].Data) + string(out.queue[1].Data)
	if !strings.Contains(all, "\x02\x68\xce") || !strings.Contains(all, "\x02\x68\x53") {
		t.Errorf("the header and the key frame are %x", all)
	}
}

func TestDamagedSPSReplacesNoHeaderOfH265(t *testing.T) {
	sets := parameterSets{codec: codec.H265}
	for _, unit := range fakeFilm(&habit{isHEVC: true}).sets {
		sets.read(unit)
	}
	first := sets.newHeader()

	sets.read(append(slices.Clone(sets.sps), 1))
	if second := sets.newHeader(); first == nil || second != nil {
		t.Errorf("the headers are %x and %x; want only the first", first, second)
	}
}

func TestOnlyBFramesMayBeShownEarlier(t *testing.T) {
	for slice, mayStepBack := range map[string]bool{"\x41\x9a": false, "\x01\x9e": true} {
		out := &output{now: time.Now()}
		v := newVideo(out, codec.H264, format{})
		for n := range 20 {
			v.read(packet{isMarked: true, stamp: uint32(n*9000 + (n+1)%2*12_000), payload: []byte(slice)})
		}

		var shown []uint32
		for _, m := range out.queue[10:] {
			shown = append(shown, m.Timestamp+uint32(tag.First(m.Type, m.Data).Delay))
		}
		if slices.IsSorted(shown) == mayStepBack {
			t.Errorf("slices %x are shown at %v", slice, shown)
		}
	}
}

func TestMarkedPictureDoesNotWaitForTheNext(t *testing.T) {
	out := &output{now: time.Now()}
	v := newVideo(out, codec.H264, format{})
	for n := range 3 {
		v.read(packet{isMarked: true, stamp: uint32(n * 3600), payload: []byte("\x41\x9a")})
	}

	if len(out.queue) != 3 {
		t.Errorf("%d of 3 pictures are out", len(out.queue))
	}
}

func TestEndlessPictureIsBounded(t *testing.T) {
	for _, start := range []string{"\x7c\x05", "\x41\x08"} { // a further fragment, and a further slice
		v := newVideo(&output{now: time.Now()}, codec.H264, format{})
		v.read(packet{payload: []byte("\x7c\x85\x88")})

		more := append([]byte(start), slices.Repeat([]byte{1}, 60_000)...)
		for range 200 {
			v.read(packet{payload: more})
		}
		if held := len(v.fragments) + len(v.next.data); held > maxPicture {
			t.Errorf("it holds %d bytes", held)
		}
	}
}

// FuzzVideo reaches the parsers of the parameter sets sooner than FuzzDialogue does.
func FuzzVideo(f *testing.F) {
	f.Add([]byte("\x67\x42\xc0\x0b"), []byte("\x65\x88"))
	f.Add([]byte("\x42\x01\x01\x01\x60\x90\x90\x90\x90\x90\x90\x90\x90\x90\x90\xa0"), []byte("\x26\x01\xaf"))

	f.Fuzz(func(_ *testing.T, first, second []byte) {
		for _, name := range []string{codec.H264, codec.H265} {
			v := newVideo(&output{now: time.Now()}, name, format{fmtp: "sprop-parameter-sets=aAE,QAE,RAE"})
			v.read(packet{payload: first})
			v.read(packet{payload: second})
			v.finish()
		}
	})
}
