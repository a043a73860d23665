package locate_test

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/locate"
)

var start = time.Unix(1e9, 0)

func idle(name string) lb.EdgeReport {
	return lb.EdgeReport{
		Name: name, Host: name + ".example", Ports: map[string]lb.EdgePort{"http": {Number: 443, TLS: true}},
		MaxSessions: 1000, Made: 1,
	}
}

func boardOf(reports ...lb.EdgeReport) *locate.Board {
	b := new(locate.Board)
	for _, r := range reports {
		b.Hear(r, start)
	}

	return b
}

func viewerOf(stream string) locate.Viewer {
	return locate.Viewer{Stream: stream, Listener: "http", TLS: true, Choosers: 1}
}

func namesOf(sites []lb.EdgeSite) string {
	var names strings.Builder
	for _, s := range sites {
		names.WriteString(s.Name)
	}

	return names.String()
}

// Edge a pulls the stream and b does not. No hash may change the order.
func TestOrderOfMerits(t *testing.T) {
	for why, c := range map[string]struct {
		change func(a *lb.EdgeReport)
		want   string
	}{
		"pulls the stream":     {func(a *lb.EdgeReport) { a.Sessions = 900 }, "ab"},
		"outside the region":   {func(a *lb.EdgeReport) { a.Region = "us" }, "ba"},
		"has little room":      {func(a *lb.EdgeReport) { a.Sessions = 990 }, "ba"},
		"with a crowd":         {func(a *lb.EdgeReport) { a.Sessions, a.Pulls[0].Viewers = 600, 500 }, "ba"},
		"no room in sessions":  {func(a *lb.EdgeReport) { a.Sessions = 1000 }, "b"},
		"no room in bandwidth": {func(a *lb.EdgeReport) { a.Bandwidth, a.MaxBandwidth, a.Pulls[0].Rate = 5e6, 9e6, 5e6 }, "b"},
		"stopping":             {func(a *lb.EdgeReport) { a.Stopping = true }, "b"},
		"catching up":          {func(a *lb.EdgeReport) { a.NotReady = "catching up" }, "b"},
		"no -public-host":      {func(a *lb.EdgeReport) { a.Host = "" }, "b"},
		"viewer's protocol":    {func(a *lb.EdgeReport) { a.Ports["http"] = lb.EdgePort{Number: 80} }, "b"},
	} {
		for i := range 20 {
			v := viewerOf(fmt.Sprint("live/s", i))
			a, b := idle("a"), idle("b")
			v.Region, a.Region, b.Region = "eu", "eu", "eu"
			a.Pulls = []lb.EdgePull{{Stream: v.Stream, Viewers: 1}}
			c.change(&a)

			board := boardOf(a, b)
			ranked := board.Explain(v, start).Edges
			explains := slices.ContainsFunc(ranked, func(e lb.RankedEdge) bool { return e.Name == "a" && strings.Contains(e.Why, why) })

			if got := namesOf(board.Choose(v, start)); got != c.want || ranked[0].Name != got[:1] || !explains {
				t.Fatalf("%s: chose %q, want %q; explained as %+v", why, got, c.want, ranked)
			}
		}
	}
}

func TestPeersAgreeAndALossMovesOnlyThatEdgesStreams(t *testing.T) {
	streams := make(map[byte]int)
	for i := range 400 {
		v := viewerOf(fmt.Sprint("live/s", i))
		all := namesOf(boardOf(idle("a"), idle("b"), idle("c"), idle("d")).Choose(v, start))
		rest := namesOf(boardOf(idle("c"), idle("b"), idle("a")).Choose(v, start))
		if len(all) != 3 || !strings.HasPrefix(rest, strings.ReplaceAll(all, "d", "")) {
			t.Fatalf("%s: %q with d, and %q without", v.Stream, all, rest)
		}

		streams[all[0]]++
	}

	if min(streams['a'], streams['b'], streams['c'], streams['d']) < 70 {
		t.Errorf("streams by edge: %v; want about 100 each", streams)
	}
}

func TestGuardedStreamLooksTheSameWhetherItIsPulledOrNot(t *testing.T) {
	for i := range 20 {
		v := viewerOf(fmt.Sprint("live/s", i))
		v.Guarded = true

		a := idle("a")
		a.MaxBandwidth = 1e6
		unused := namesOf(boardOf(a, idle("b")).Choose(v, start))

		a.Pulls = []lb.EdgePull{{Stream: v.Stream, Viewers: 300, Rate: int64(i) * 1e5}}
		if live := namesOf(boardOf(a, idle("b")).Choose(v, start)); live != unused {
			t.Fatalf("%s: %q while it is live, else %q", v.Stream, live, unused)
		}
	}
}

func TestViewersOnTheirWayTakeRoomUntilAReportCanShowThem(t *testing.T) {
	a := idle("a")
	a.MaxSessions = 5
	board := boardOf(a)
	v := viewerOf("live/cam")

	for _, c := range []struct {
		after time.Duration
		want  int
	}{{0, 4}, {time.Second / 2, 0}, {2 * time.Second, 4}} {
		now := start.Add(c.after)
		a.Made++
		board.Hear(a, now)

		sent := 0
		for range 10 {
			sent += len(board.Choose(v, now))
		}
		if sent != c.want {
			t.Errorf("after %v, %d viewers are redirected; want %d", c.after, sent, c.want)
		}
	}

	v.Listener = ""
	if len(board.Choose(v, start.Add(2*time.Second))) == 0 {
		t.Error("questions alone have taken an idle edge out of /locate.json")
	}
}

func TestPeersTogetherRedirectNoMoreThanFit(t *testing.T) {
	a := idle("a")
	a.MaxSessions = 13
	v := viewerOf("live/cam")
	v.Choosers = 3

	sent := 0
	for range v.Choosers {
		board := boardOf(a)
		for range 20 {
			sent += len(board.Choose(v, start))
		}
	}

	if sent != 12 {
		t.Errorf("%d viewers are redirected to 12 places", sent)
	}
}

func TestEdgeWithoutTLSComesLastForAViewerWithIt(t *testing.T) {
	a := idle("a")
	a.Ports["http"] = lb.EdgePort{Number: 80}
	a.Pulls = []lb.EdgePull{{Stream: "live/cam"}}
	v := viewerOf("live/cam")
	v.Listener = ""

	if got := namesOf(boardOf(a, idle("b")).Choose(v, start)); got != "ba" {
		t.Errorf("chose %q, want ba", got)
	}
}

func TestOvertakenReportCountsOnlyAfterASilence(t *testing.T) {
	last := idle("a")
	last.Made, last.Stopping = 2, true

	board := boardOf(last, idle("a"))
	if state := board.Loads(start)[0].State; state != lb.EdgeStopping {
		t.Errorf("an older report has made the edge %s", state)
	}

	later := start.Add(3 * time.Second)
	board.Hear(idle("a"), later)
	if state := board.Loads(later)[0].State; state != lb.EdgeUp {
		t.Errorf("an edge whose clock was set back stays %s", state)
	}
}

func TestSmallestNetworkThenCountryTellsTheRegion(t *testing.T) {
	regions := locate.Regions{CountryOf: func(a netip.Addr) string { return map[bool]string{true: "DE"}[a.Is4()] }}
	for name, network := range map[string]string{"wide": "10.0.0.0/8", "narrow": "10.1.0.0/16", "six": "2001:db8::/32"} {
		if err := regions.Add(name, []netip.Prefix{netip.MustParsePrefix(network)}, nil); err != nil {
			t.Fatal(err)
		}
	}

	if regions.Add("eu", nil, []string{"de"}) != nil || regions.Add("other", nil, []string{"DE"}) == nil {
		t.Error("want a country in exactly one region")
	}

	for text, want := range map[string]string{"10.2.0.1": "wide", "::ffff:10.1.0.1": "narrow", "2001:db8::1": "six", "192.0.2.1": "eu", "::1": "", "": ""} {
		addr, _ := netip.ParseAddr(text)
		if got := regions.Of(addr); got != want {
			t.Errorf("%q is in %q, want %q", text, got, want)
		}
	}
}
