package fsm

import (
	"math"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestListAgreesWithFullScan(t *testing.T) {
	s := twoOrigins()
	parts := []string{DefaultVHost, "A", "a", "a-b", "a/b", "a b", "a%", "ab", "ü"}
	for _, vhost := range parts {
		for _, app := range parts {
			for i, name := range parts[1:6] {
				c := placeOn([]string{"a", "b"}[i%2], name)
				c.Stream.VHost = vhost
				c.Stream.App = app
				applyEach(s, c)
			}
		}
	}
	all := placements(s)
	rapid.Check(t, func(t *rapid.T) {
		part := rapid.SampledFrom(append([]string{"", "a%2Fb", "%C3%BC"}, parts...))
		text := strings.Join(rapid.SliceOfN(part, 1, 4).Draw(t, "parts"), "/")
		q := ListQuery{
			Origin: rapid.SampledFrom([]OriginID{"", "", "b", "unknown"}).Draw(t, "origin"),
			Start:  rapid.IntRange(0, 80).Draw(t, "start"),
			Count:  rapid.SampledFrom([]int{0, 1, 30, math.MaxInt}).Draw(t, "count"),
		}
		for n := range len(text) + 1 {
			q.Prefix = text[:n]
			escaped := EscapePrefix(q.Prefix)
			var matches []Stream
			for _, p := range all {
				if (q.Origin == "" || p.Origin == q.Origin) && p.Stream.HasPrefix(escaped) {
					matches = append(matches, p.Stream)
				}
			}
			want := matches[min(q.Start, len(matches)):]
			want = want[:min(q.Count, len(want))]
			listed, total := s.List(q)
			page := slices.Collect(listed)
			if total != len(matches) || !slices.EqualFunc(page, want, func(p Placement, s Stream) bool { return p.Stream == s }) {
				t.Fatalf("List(%+v) = %v of %d; want %v of %d", q, page, total, want, len(matches))
			}
		}
	})
}

func TestPrefixesMayBePlainOrEscaped(t *testing.T) {
	for prefix, want := range map[string]string{
		"live/直": "live/%E7%9B%B4", "live/%e7%9b%b4播": "live/%E7%9B%B4%E6%92%AD", "live/\xd6\xb1\xb2": "live/%D6%B1%B2",
		"a%2fb/(,'": "a%2Fb/%28%2C%27", "live/50%off": "live/50%25off", "live/%e": "live/%E", "%61": "a",
	} {
		if got := EscapePrefix(prefix); got != want || EscapePrefix(got) != got {
			t.Errorf("EscapePrefix(%q) = %q; want %q, also when repeated", prefix, got, want)
		}
	}
}

func TestListFollowsAMove(t *testing.T) {
	s := twoOrigins()
	c := placeOn("a", "cam")
	to, _ := s.Origin("b")
	applyEach(s, c, Move{Stream: c.Stream, To: to.ID, Incarnation: to.Incarnation})
	for id, want := range map[OriginID]int{"a": 0, "b": 1} {
		if _, total := s.List(ListQuery{Origin: id}); total != want {
			t.Errorf("%s lists %d streams; want %d", id, total, want)
		}
	}
}
