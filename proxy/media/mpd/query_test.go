package mpd_test

import (
	"strings"
	"testing"

	"srsx/proxy/media/mpd"
)

func isLocal(uri string) bool { return !strings.Contains(uri, "//ads") }

// In each manifest, ^ marks where the query must appear.
func TestQueryGoesToEachFileOfAManifest(t *testing.T) {
	const plain = "?a=$&amp;b=&lt;"

	for _, test := range []struct{ marked, added string }{
		{`<BaseURL>cam/</BaseURL><SegmentTemplate initialization="$RepresentationID$-i.mp4^" media = 'v-$Number$.m4s^' duration="2"/>`, "?a=$$&amp;b=&lt;"},
		{`<SegmentList><Initialization sourceURL="i.mp4^"/><SegmentURL media="1.m4s^" mediaRange="0-9"/></SegmentList>`, plain},
		{`<Representation><BaseURL> all.mp4^ </BaseURL></Representation><!-- <SegmentURL media="x"/> -->`, plain},
		{`<SegmentURL media="1.m4s?own=1^"/><SegmentURL media="2.m4s?a=$&amp;b=&lt;"/>`, "&amp;a=$&amp;b=&lt;"},
		{`<Period><BaseURL>http://ads/</BaseURL><A><SegmentURL media="1.m4s"/></A></Period><Period><SegmentURL media="1.m4s^"/></Period>`, plain},
		{`<SegmentURL media="//ads/1.m4s"/></a></b></c><BaseURL>x</BaseURL><broken`, ""},
	} {
		marked := `<?xml version="1.0" encoding="ISO-8859-1"?><MPD>` + test.marked + "</MPD>"

		got, fits := mpd.WithQuery([]byte(strings.ReplaceAll(marked, "^", "")), "a=$&b=<", 1<<10, isLocal)
		if want := strings.ReplaceAll(marked, "^", test.added); string(got) != want || !fits {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestLongQueryCannotBlowUpAManifest(t *testing.T) {
	text := strings.Repeat(`<SegmentURL media="1.m4s"/>`, 100)

	if _, fits := mpd.WithQuery([]byte(text), strings.Repeat("q", 1000), 10_000, isLocal); fits {
		t.Error("the result exceeds its limit")
	}
}

func FuzzWithQuery(f *testing.F) {
	f.Add(`<MPD><Representation><BaseURL>a</BaseURL><SegmentTemplate media="b"/></Representation></MPD>`)

	f.Fuzz(func(t *testing.T, text string) {
		got, fits := mpd.WithQuery([]byte(text), "q", 1<<20, isLocal)
		if fits && len(got) < len(text) {
			t.Errorf("%q has become %q", text, got)
		}
	})
}
