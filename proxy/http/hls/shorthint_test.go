package hls

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/fingerprint"
)

func TestShortHintCoversOneSeriesUntilItExpires(t *testing.T) {
	key := HintKey{1}
	now := time.Unix(1<<31, 0)
	want := hint{origin: fingerprint.Full{1, 2}, stream: lb.Stream{VHost: "v", App: "a/b", Name: "cam"}, run: "r", query: "k=v", short: true, public: true}
	encoded := key.shorten(want, "/a/b/cam-1.ts", now)
	for age, fresh := range map[time.Duration]bool{0: true, hintTTL: true, 2 * hintTTL: false} {
		want.fresh = fresh
		if got, _ := key.verifyShort(encoded, "/a/b/cam-22.ts", now.Add(age)); got != want {
			t.Errorf("after %s: %+v; want %+v", age, got, want)
		}
	}
	for file, age := range map[string]time.Duration{"/a/b/dam-1.ts": 0, "/a/b/cam-1.key": 0, "/": 0, "/a/b/cam-1.ts": 256 * hintTTL} {
		if _, ok := key.verifyShort(encoded, file, now.Add(age)); ok {
			t.Errorf("it is valid for %s after %s", file, age)
		}
	}
}

func TestURIsStayWhenAPlaylistBecomesLong(t *testing.T) {
	rewrite := func(segments int) string {
		text := bytes.Repeat([]byte("#EXTINF:1,\ns-1.ts\n"), segments)
		r := testRewriter()
		r.shorten = func(originURI) string { return "SHORT" }
		r.long = isLong(text)
		return string(r.apply(text))
	}
	before := rewrite(longPlaylist)
	if after := rewrite(longPlaylist + 1); after != before+"#EXTINF:1,\ns-1.ts?srsx=SHORT\n" {
		t.Errorf("%d hints are short; want the last", strings.Count(after, "SHORT"))
	}
}
