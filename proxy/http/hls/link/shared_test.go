package link

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/show"
)

type wholeQuery struct{}

func (wholeQuery) Credentials(query string) string { return query }

func (wholeQuery) ShowOfPlaylist(string) show.Show { return show.Show{} }
func (wholeQuery) AdmissionTo(show.Show) show.ID   { return "" }
func (wholeQuery) IsFromPeer() bool                { return false }

// example is a playlist with its input.
type example struct {
	Input

	Section Section
}

func inputOf(text string) example {
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}
	return example{Input{Path: "/live/s.m3u8", Stream: stream, Hosts: []string{"origin"}}, Section{Text: []byte(text)}}
}

// requireOwn compares a shared playlist with that of the viewer's own rewriter.
func requireOwn(t *testing.T, shared *Shared, in example, query string) (isShared bool) {
	t.Helper()

	alone := NewRewriter(in.Input)
	alone.SetViewer(wholeQuery{}, query, "")
	alone.Begin(in.Section)
	want := string(alone.apply(in.Section.Text))

	got := shared.Sign(&in.Input, in.Section)
	if got == nil {
		return false
	}

	isSame := fill(got.Text, got.own) == want && got.Summary == alone.Summary
	if !isSame {
		t.Fatalf("got %+v\nwant %+v\n%s", got, alone.Summary, want)
	}
	return true
}

func TestSharingChangesNoViewersPlaylist(t *testing.T) {
	lines := []string{
		"s-1.ts", "s-2.ts?QUERY", "s-3.ts?QUERY&more", "s-4.ts?QUERY#part", "../other/a.ts?QUERY", "v.m3u8?QUERY", "v.m3u8", "#EXTINF:2,",
		"http://origin/live/s-5.ts?QUERY", "http://cdn/s-6.ts?QUERY", `#EXT-X-PART:URI="p.mp4?QUERY",INDEPENDENT=YES`,
		`#EXT-X-RENDITION-REPORT:URI="a.m3u8?QUERY"`, "#EXT-X-DEFINE:QUERYPARAM=\"token\"\n{$token}/a.ts",
	}
	queries := []string{"", "hls_ctx=a", "hls_ctx=b", "hls_ctx=a&token=b", "token=a&hls_ctx=b", "token=a", "token=b", "srsx=a", "a#b", "a b"}

	synctest.Test(t, func(t *testing.T) { // no hint expires meanwhile
		var shared Shared
		for _, first := range lines {
			for _, second := range lines {
				for _, query := range queries {
					requireOwn(t, &shared, inputOf(strings.ReplaceAll(first+"\n"+second+"\n", "QUERY", query)), query)
				}
			}
		}
	})
}

func TestAllThatAHintDependsOnSeparatesVersions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var shared Shared
		in := inputOf("http://origin/live/s-1.ts\ns-2.ts\n")

		for i, change := range []func(){
			func() {},
			func() { in.IsStrict = true },
			func() { in.IsGuarded = true },
			func() { in.Key[0]++ },
			func() { in.Section.Origin[0]++ },
			func() { in.Section.Run++ },
			func() { in.Stream.VHost = "other" },
			func() { in.Path = "/other/s.m3u8" },
			func() { in.Hosts = nil },
			func() { time.Sleep(hintLifetime / 2) },
		} {
			change()
			if !requireOwn(t, &shared, in, "") {
				t.Errorf("the playlist is not shared after change %d", i)
			}
		}
	})
}

func TestAVersionIsSignedOnce(t *testing.T) {
	var shared Shared
	in := inputOf(strings.Repeat("#EXTINF:2,\ns-1.ts?hls_ctx=a\n", 100))
	in.IsGuarded = true

	if allocations := testing.AllocsPerRun(1000, func() { shared.Sign(&in.Input, in.Section) }); allocations > 20 {
		t.Errorf("%v allocations for 100 signed segments, want at most 20", allocations)
	}
}
