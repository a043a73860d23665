package continuity_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/origin/fingerprint"
)

func TestAudiencesOfOneVersionKeepTheirOwnQueries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requireOwn := func(p *peer, origin fingerprint.Full, text, want string) {
			t.Helper()

			for _, viewer := range []string{"one", "two"} {
				time.Sleep(time.Second) // peers are asked at most once a second
				query := "?session=" + viewer
				p.request.Audience = viewer
				got := p.get(origin, strings.ReplaceAll(text, ".ts", ".ts"+query))
				if strings.Count(got, query) != strings.Count(got, ".ts") || outline(strings.ReplaceAll(got, query, "")) != want {
					t.Fatalf("viewer %s got\n%swant %s with its own query", viewer, got, want)
				}
			}
		}

		peers := cluster(t, 2)
		requireOwn(peers[0], a, playlist("a", 5, 8), "5 a5 a6 a7")

		successor := cluster(t, 1)[0]
		successor.Load(peers[0].Save())

		for _, p := range []*peer{peers[0], peers[1], successor} {
			requireOwn(p, b, "", "5 a5 a6 a7")
		}
		for _, p := range []*peer{peers[0], peers[1], successor} {
			requireOwn(p, b, playlist("b", 0, 1), "6 a6 a7 | b0")
		}
	})
}

func TestViewersOfOneVersionKeepTheirOwnContexts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := cluster(t, 1)[0]
		p.request.Context = "one\n#EXTINF:2,\na6.ts?hls_ctx=one" // it must take no lines from the others
		p.get(a, strings.ReplaceAll(playlist("a", 5, 7), ".ts", ".ts?hls_ctx=one"))

		p.request.Context = "two"
		p.require(b, "", "5 a5.ts?hls_ctx=two a6.ts?hls_ctx=two")
	})
}
