package access_test

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/streamkey"
)

func newIssuer(tb testing.TB) *streamkey.Issuer {
	tb.Helper()
	store := local.New(local.Config{Peer: "p"})
	tb.Cleanup(func() { _ = store.Close() })
	return streamkey.NewIssuer(store.Store())
}

// issue returns the query of a new key.
func issue(tb testing.TB, issuer *streamkey.Issuer, want streamkey.Key) string {
	tb.Helper()
	_, secret, _, err := issuer.Create(tb.Context(), want)
	if err != nil {
		tb.Fatal(err)
	}
	return "?key=" + secret
}

func toPublish(name string) streamkey.Key {
	return streamkey.Key{Stream: play(name).Stream, Publish: true}
}

func TestStreamKeysAndRulesCombine(t *testing.T) {
	issuer := newIssuer(t)
	cam := issue(t, issuer, toPublish("live/cam"))
	dotted := issue(t, issuer, toPublish("live/john.doe"))
	toPlay := issue(t, issuer, streamkey.Key{Stream: play("live/cam").Stream})
	studio := []access.Rule{{From: from("192.0.2.0/24")}}
	john := []access.Rule{{Match: match("live/john"), Keys: []string{"k"}}, {}}
	for _, test := range []struct {
		rules         []access.Rule
		address, want string
	}{
		{nil, "live/cam" + cam, ""},
		{nil, "live/cam", "no stream key"},
		{nil, "live/cam" + toPlay, "is to play"},
		{nil, "live/cam" + dotted, "is to publish live/john.doe"},
		{nil, "live/cam?key=sxk_" + strings.Repeat("a", 32), "unknown"},
		{nil, "live/open", ""},
		{nil, "live/cam.x", "no stream key"},
		{nil, "live/c%61m", "no stream key"},
		{nil, "live/john", "no stream key"},
		{nil, "live/open\\x", "ambiguous"},
		{nil, "live/" + cam[len("?key="):], "wrong place"},
		{studio, "live/cam", "no stream key"},
		{studio, "live/cam" + cam, ""},
		{[]access.Rule{{From: from("10.0.0.0/8")}}, "live/cam" + cam, "no publish rule"},
		{[]access.Rule{{Deny: true}}, "live/cam" + cam, "allows no client"},
		{[]access.Rule{{NeedsKey: true}}, "live/cam" + cam, ""},
		{[]access.Rule{{NeedsKey: true}}, "live/open", "no key"},
		{[]access.Rule{{NeedsKey: true}}, "live/open" + cam, "is to publish live/cam"},
		{[]access.Rule{{NeedsKey: true}}, "live/john.doe" + dotted, ""},
		{[]access.Rule{{Keys: []string{"k"}}}, "live/cam" + cam, ""},
		{[]access.Rule{{Keys: []string{"k"}}}, "live/cam?key=k", ""},
		{john, "live/john.doe" + dotted, "another stream"},
	} {
		g := access.New(access.Config{Publish: test.rules}, access.Peers{StreamKeys: issuer.Keys})
		expect(t, g, play(test.address, publishing), test.want)
	}
	g := access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})
	expect(t, g, play("live/open", publishing, alias("live/cam")), "another stream")
	expect(t, g, play("live/john.doe"+dotted, publishing, alias("live/cam")), "another stream")
}

func TestStreamKeyExpiresButItsLinksLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := newIssuer(t)
		viewer := play("live/cam" + issue(t, issuer, streamkey.Key{Stream: play("live/cam").Stream, Expires: time.Now().Add(time.Minute)}))
		g := access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})
		expect(t, g, viewer, "")
		time.Sleep(2 * time.Minute)
		expect(t, g, viewer, "expired 1m0s ago")
		if err := g.CheckLink(viewer); err != nil {
			t.Errorf("CheckLink = %v; want nil", err)
		}
	})
}

// HLS has no connection that could outlast the key, so a new process must know the viewer.
func TestHLSViewerOutlivesItsStreamKeyAndAHotRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		issuer := newIssuer(t)
		key := streamkey.Key{Stream: play("live/cam").Stream, Expires: time.Now().Add(time.Second)}
		viewer := play("live/cam" + issue(t, issuer, key))
		viewer.Kind = "hls"
		withUnusedKey := play("live/cam" + issue(t, issuer, key))
		withUnusedKey.Kind = "hls"

		config := access.Config{Reconnect: 2 * time.Minute}
		old := access.New(config, access.Peers{StreamKeys: issuer.Keys})
		expect(t, old, viewer, "")
		time.Sleep(time.Minute)

		g := access.New(config, access.Peers{StreamKeys: issuer.Keys})
		g.Load(old.Save())
		expect(t, g, viewer, "")
		expect(t, g, withUnusedKey, "expired")

		elsewhere := viewer
		elsewhere.Client = netip.MustParseAddrPort("198.51.100.77:1000")
		expect(t, g, elsewhere, "expired")

		byRTMP := viewer
		byRTMP.Kind = "rtmp"
		expect(t, g, byRTMP, "expired")

		time.Sleep(3 * time.Minute)
		expect(t, g, viewer, "expired")
	})
}

func TestPullCarriesOnlyTheOperatorsStreamKey(t *testing.T) {
	own := "key=sxk_" + strings.Repeat("a", 32)
	viewers := "key=sxk_" + strings.Repeat("b", 32)
	g := access.New(access.Config{}, access.Peers{PullQuery: own})
	for query, want := range map[string]string{own: own, viewers + "&t=1": "t=1", "t=1": "t=1"} {
		if got := g.SignPull(play("live/cam").Stream, query); got != want {
			t.Errorf("SignPull(%s) = %s; want %s", query, got, want)
		}
	}
}

func BenchmarkWith100000StreamKeys(b *testing.B) {
	issuer := newIssuer(b)
	var query string
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live"}
	for i := range 100_000 {
		stream.Name = fmt.Sprint("user", i)
		query = issue(b, issuer, streamkey.Key{Stream: identify.Canonical(stream), Publish: true, Note: "a user"})
	}
	g := access.New(access.Config{}, access.Peers{StreamKeys: issuer.Keys})
	request := play(stream.Short()+query, publishing)
	b.Run("check", func(b *testing.B) {
		for b.Loop() {
			if _, err := g.Check(request); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("page of 50", func(b *testing.B) {
		for b.Loop() {
			if page, _, _ := issuer.List(streamkey.Query{Start: 90_000, Count: 50}); len(page) != 50 {
				b.Fatal("short page")
			}
		}
	})
}
