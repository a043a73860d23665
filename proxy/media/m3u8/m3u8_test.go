package m3u8_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/proxy/media/m3u8"
	"srsx/test/kit/proxytest"
)

func TestLinesKeepTheirBytes(t *testing.T) {
	got := slices.Collect(m3u8.Lines("\ufeff#EXTM3U\r\n#EXTINF:2,a:b\n\n a.ts \n"))
	want := []m3u8.Line{
		{Raw: "\ufeff#EXTM3U\r\n", Text: "#EXTM3U", Start: 3, Tag: "#EXTM3U"},
		{Raw: "#EXTINF:2,a:b\n", Text: "#EXTINF:2,a:b", Tag: "#EXTINF", Value: "2,a:b"},
		{Raw: "\n", Start: 1},
		{Raw: " a.ts \n", Text: "a.ts", Start: 1},
	}
	if !slices.Equal(got, want) {
		t.Errorf("lines = %+v; want %+v", got, want)
	}
}

func TestAttributesRespectQuotes(t *testing.T) {
	got := slices.Collect(m3u8.Attributes(`A=1,flag, B="x,URI=",C=,URI="open`))
	want := []m3u8.Attribute{{Name: "A", Value: "1", Start: 2}, {Name: "B", Value: "x,URI=", Quoted: true, Start: 13}, {Name: "C", Start: 23}}
	if !slices.Equal(got, want) {
		t.Errorf("attributes = %+v; want %+v", got, want)
	}
}

func TestSegmentsInheritKeysAndRanges(t *testing.T) {
	const (
		key    = `#EXT-X-KEY:METHOD=AES-128,URI="k?IV=0"`
		first  = "#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:7\n" + key + "\n#EXT-X-BYTERANGE:5@1\n#EXTINF:1.5,\n"
		second = "#EXT-X-DISCONTINUITY\n#EXT-X-BYTERANGE:7\n#EXTINF:2,\n"
		last   = "#EXT-X-PART:URI=\"p0\"\n#EXT-X-PRELOAD-HINT:URI=\"p1\",TYPE=PART\n"
	)
	got := m3u8.Parse(first + "a\n" + second + "b\n" + last)
	want := m3u8.Media{
		Target: 2 * time.Second, Longest: 2 * time.Second, First: 7, Next: m3u8.Position{Segment: 9, Part: 1},
		Segments: []m3u8.Segment{
			{Sequence: 7, Tags: first, URI: "a", End: len(first) + 2, Range: "#EXT-X-BYTERANGE:5@1", Key: key, IV: 7},
			{
				Sequence: 8, Discontinuity: 1, Marked: true, Tags: second, URI: "b", End: len(first+second) + 4,
				Inherited: []string{key}, Range: "#EXT-X-BYTERANGE:7@6", Key: key, IV: 8,
			},
		},
		Trailer: last, HasParts: true, HasRanges: true, NextPart: "p1",
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("playlist = %+v\nwant %+v", got, want)
	}
}

func TestAPlaylistOfTinyLinesIsOnlyCounted(t *testing.T) {
	const segments = 4 << 20
	text := "#EXTM3U\n#EXT-X-TARGETDURATION:2\n" + strings.Repeat("a\n", segments)
	proxytest.AllocatesAtMost(t, 32<<20, func() {
		m := m3u8.Parse(text)
		if m.Segments != nil || m.Next.Segment != segments {
			t.Errorf("%d segments are returned, and %d counted", len(m.Segments), m.Next.Segment)
		}
	})
}

func TestDeltaSkipsOldSegments(t *testing.T) {
	const (
		head = "#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-TARGETDURATION:1\n#EXT-X-SERVER-CONTROL:CAN-SKIP-UNTIL=2\n#EXT-X-MEDIA-SEQUENCE:7\n"
		tail = "#EXTINF:1,\nc\n#EXTINF:1,\nd\n#EXT-X-PART:URI=\"p\"\n"
		in   = head + "#EXT-X-MAP:URI=\"i\"\n#EXTINF:1,\na\n#EXT-X-DATERANGE:ID=\"x\"\n#EXTINF:1,\nb\n" + tail
	)
	want := strings.Replace(head, "VERSION:6", "VERSION:9", 1) + "#EXT-X-DATERANGE:ID=\"x\"\n#EXT-X-SKIP:SKIPPED-SEGMENTS=2\n" + tail
	if got := string(m3u8.Delta(in)); got != want {
		t.Errorf("delta = %q; want %q", got, want)
	}
	for _, text := range []string{in, want} {
		if m := m3u8.Parse(text); m.First != 7 || m.Next != (m3u8.Position{Segment: 11, Part: 1}) {
			t.Errorf("summary = %+v; want segments 7 to 10, and a part", m.Summary)
		}
	}
}

func TestDeltaHidesNoDiscontinuity(t *testing.T) {
	const text = "#EXTM3U\n#EXT-X-TARGETDURATION:1\n#EXT-X-SERVER-CONTROL:CAN-SKIP-UNTIL=1\n#EXT-X-DISCONTINUITY\n#EXTINF:1,\na\n#EXTINF:1,\nb\n"
	if got := m3u8.Delta(text); got != nil {
		t.Errorf("delta = %q; want none", got)
	}
}

func FuzzDelta(f *testing.F) {
	f.Add("#EXTM3U\n#EXT-X-VERSION:6\n#EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,CAN-SKIP-UNTIL=2.0\n#EXT-X-TARGETDURATION:1\n#EXT-X-MEDIA-SEQUENCE:7\n" +
		"#EXTINF:1,\na.ts\n#EXT-X-DATERANGE:ID=\"x\"\n#EXTINF:1,\nb.ts\n#EXTINF:1,\nc.ts\n#EXTINF:1,\nd.ts\n#EXT-X-PART:DURATION=0.2,URI=\"p\"\n")
	f.Fuzz(func(t *testing.T, text string) {
		delta := string(m3u8.Delta(text))
		proxytest.IsSmallMultiple(t, len(delta), 3, len(text))
		if delta == "" {
			return
		}
		if !strings.Contains(delta, "#EXT-X-SKIP:SKIPPED-SEGMENTS=") {
			t.Fatalf("delta of %q does not say what it leaves out: %q", text, delta)
		}
		whole := m3u8.Parse(text)
		rest := m3u8.Parse(delta)
		if rest.Target != whole.Target || rest.Ended != whole.Ended {
			t.Fatalf("delta of %q says otherwise: %q", text, delta)
		}
	})
}

// Each segment is where the parser says, and has its number.
func FuzzParse(f *testing.F) {
	f.Add("#EXTM3U\n#EXT-X-TARGETDURATION:2\n#EXTINF:2,\na.ts\n#EXT-X-MEDIA-SEQUENCE:7\nb.ts")
	f.Add("#EXTM3U\n#EXT-X-SKIP:SKIPPED-SEGMENTS=3\n#EXT-X-KEY:METHOD=AES-128,URI=\"\n#EXT-X-BYTERANGE:1\n b\r\n#EXT-X-ENDLIST")
	f.Fuzz(func(t *testing.T, text string) {
		var m m3u8.Media
		proxytest.AllocatesInProportion(t, len(text), func() { m = m3u8.Parse(text) })

		start := 0
		for i, s := range m.Segments {
			uri, hasTags := strings.CutPrefix(text[start:s.End], s.Tags)
			if !hasTags || !strings.Contains(uri, s.URI) || s.Sequence != m.Next.Segment-len(m.Segments)+i {
				t.Fatalf("segment %d of %q is %+v", i, text, s)
			}
			start = s.End
			if s.Duration() == 0 {
				continue
			}
			s.SetDuration(time.Second / 2)
			if s.Duration() != time.Second/2 {
				t.Fatalf("tags with a new duration: %q", s.Tags)
			}
		}
	})
}

func FuzzAttributes(f *testing.F) {
	f.Add(`METHOD=AES-128,URI="a,b",IV="`)
	f.Fuzz(func(t *testing.T, list string) {
		end := 0
		for a := range m3u8.Attributes(list) {
			if a.Start <= end || !strings.HasPrefix(list[a.Start:], a.Value) {
				t.Fatalf("%q has %+v after offset %d", list, a, end)
			}
			end = a.Start + len(a.Value)
		}
	})
}
