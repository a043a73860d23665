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
				c.Stream.VHost, c.Stream.App = vhost, app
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
			var matches []Stream
			for _, p := range all {
				if (q.Origin == "" || p.Origin == q.Origin) && p.Stream.HasPrefix(q.Prefix) {
					matches = append(matches, p.Stream)
				}
			}
			want := matches[min(q.Start, len(matches)):]
			want = want[:min(q.Count, len(want))]
			page, total := s.List(q)
			if total != len(matches) || !slices.EqualFunc(page, want, func(p Placement, s Stream) bool { return p.Stream == s }) {
				t.Fatalf("List(%+v) = %v of %d; want %v of %d", q, page, total, want, len(matches))
			}
		}
	})
}
