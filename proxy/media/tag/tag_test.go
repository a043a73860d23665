package tag_test

import (
	"bytes"
	"slices"
	"testing"

	"srsx/proxy/media/codec"
	"srsx/proxy/media/tag"
)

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
