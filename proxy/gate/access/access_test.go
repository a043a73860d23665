package access_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/permits"
	"srsx/proxy/inet"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/grouptest"
)

func match(text string) []access.Pattern { return []access.Pattern{access.NewPattern(text)} }

func from(text string) inet.Networks { return inet.Networks{netip.MustParsePrefix(text)} }

// play returns the request for [vhost/]app/name?query.
func play(address string, changes ...func(*proxy.Request)) proxy.Request {
	name, query, _ := strings.Cut(address, "?")
	stream, _ := lb.ParseStream(name)
	vhosts, _ := identify.NewVHosts(stream.VHost)
	target, _ := vhosts.Identify(identify.RTMP{TcURL: "rtmp://" + stream.VHost + "/" + stream.App, Name: stream.Name + "?" + query})
	r := target.Request()
	r.Protocol = lb.RTMP
	r.Kind = "rtmp"
	r.Client = netip.MustParseAddrPort("192.0.2.1:1")
	for _, change := range changes {
		change(&r)
	}
	return r
}

func publishing(r *proxy.Request) { r.Publish = true }

func hinted(r *proxy.Request) {
	r.Kind = "hls"
	r.Permit = permits.Link(r.Stream)
}

func at(addr string) func(*proxy.Request) {
	return func(r *proxy.Request) { r.Client = netip.AddrPortFrom(netip.MustParseAddr(addr), 2) }
}

func alias(name string) func(*proxy.Request) {
	return func(r *proxy.Request) { r.Aliases = []lb.Stream{play(name).Stream} }
}

func sign(t *testing.T, g *access.Guard, r proxy.Request, until time.Time) string {
	t.Helper()
	query, err := g.Sign(r.Stream, r.Publish, until)
	if err != nil {
		t.Fatal(err)
	}
	return query
}

// expect requires a refusal with a text, or admission if that is empty.
func expect(t *testing.T, g *access.Guard, r proxy.Request, want string) {
	t.Helper()
	_, err := g.Check(r)
	if (want == "" && err != nil) || (want != "" && (!errors.Is(err, proxy.ErrForbidden) || !strings.Contains(err.Error(), want))) {
		t.Errorf("%s %s?%s from %s = %v; want %q", r.Direction(), r.Stream, r.Query, r.Client, err, want)
	}
}

func TestFirstRuleThatFitsDecides(t *testing.T) {
	g := access.New(access.Config{Play: []access.Rule{
		{From: from("203.0.113.0/24"), Deny: true},
		{From: from("10.0.0.0/8")},
		{Match: match("paid/*"), Keys: []string{"007", "a+b"}},
		{Match: match("live/my.cam"), Keys: []string{"mine"}},
		{Match: match("live/café"), Keys: []string{"mine"}},
		{Match: match("closed.example/*"), Deny: true},
		{Match: match("live/room/*"), Deny: true},
		{Match: match("*/live/*")},
	}}, access.Peers{})
	for address, want := range map[string]string{
		"live/cam": "", "other/cam": "no play rule", "closed.example/live/cam": "rule 6",
		"paid/cam": "rule 3: the address has no key", "paid%2Froom/cam": "rule 3", "x.example/paid/cam": "rule 3",
		"paid/cam?key=007": "", "paid/cam?x=1?key=a+b": "", "paid/cam?key=a%2Bb": "", "paid/cam?key=7": "wrong key",
		"paid/cam?key=": "no key", "paid/cam?monkey=007": "no key", "paid/cam?key=1&key=007": "wrong key", "paid/cam?key=mine": "wrong key",
		"live/my.cam?key=mine": "", "live/my": "rule 4", "live/my.x": "rule 4", "live/caf%25C3%25A9": "rule 5", "live/café.x": "rule 5",
		"live/room/cam": "rule 7", "live/room?x=/cam": "", "paid/cam?key=007&token=a/b": "",
	} {
		expect(t, g, play(address), want)
	}
	expect(t, g, play("paid/cam", at("::ffff:10.1.1.1")), "")
	expect(t, g, play("paid/cam?key=007", at("203.0.113.9")), "rule 1")
	expect(t, g, play("paid/cam", func(r *proxy.Request) { r.Bearer = "007" }), "")
	expect(t, g, play("live/cam", alias("paid/cam")), "another stream")
	expect(t, g, play("paid/cam", publishing), "")
	expect(t, g, play("paid/cam", hinted), "")
	expect(t, g, play("paid/cam", hinted, at("203.0.113.9")), "rule 1")
}

func signedOnly(secrets ...string) access.Config {
	rules := []access.Rule{{Secrets: secrets}}
	return access.Config{Publish: rules, Play: rules, Reconnect: time.Minute}
}

func TestSignatureCoversStreamDirectionAndTime(t *testing.T) {
	g := access.New(signedOnly("old"), access.Peers{})
	soon := time.Now().Add(time.Hour)
	query := sign(t, g, play("live/cam"), soon)
	g.Configure(signedOnly("new", "old"))
	for address, want := range map[string]string{
		"live/cam?" + query: "", "live/cam?key=old": "not signed", "live/cam2?" + query: "wrong signature",
		"x.example/live/cam?" + query: "wrong signature", "live/cam?expires=9999999999&" + query: "wrong signature",
		"live/cam?" + query + "&x=/other":                                          "",
		"live/cam?" + sign(t, g, play("live/cam", publishing), soon):               "signed to publish",
		"live/cam?" + sign(t, g, play("live/cam"), time.Now().Add(-time.Second)):   "expired",
		"live/cam?" + sign(t, g, play("live/cam"), time.Unix(soon.UnixMilli(), 0)): "milliseconds",
		"live/a.b?" + sign(t, g, play("live/a.b"), soon):                           "",
	} {
		expect(t, g, play(address), want)
	}
	expect(t, g, play("live/cam?"+query, publishing), "signed to play")
	expect(t, g, play("live/cam?"+query, alias("live/cam.flv")), "")
	expect(t, g, play("live/cam?"+query, alias("live/other")), "another stream")
	g.Configure(signedOnly("new"))
	expect(t, g, play("live/cam?"+query), "wrong signature")
}

func TestLinkToAPlaylistOutlivesItsAddressByHours(t *testing.T) {
	g := access.New(signedOnly("s"), access.Peers{})
	for late, allowed := range map[time.Duration]bool{time.Hour: true, 7 * time.Hour: false} {
		r := play("live/cam?" + g.Credentials("a=b&"+sign(t, g, play("live/cam"), time.Now().Add(-late))))
		if err := g.CheckLink(r); (err == nil) != allowed {
			t.Errorf("after %s: %v", late, err)
		}
		expect(t, g, r, "expired")
	}
}

func TestLinkToAPlaylistKeepsWhatAHookMayRead(t *testing.T) {
	g := access.New(access.Config{}, access.Peers{HooksDecide: func() bool { return true }})

	if got := g.Credentials(`hls_ctx=1&token="a"&srsx=hint&user=b`); got != "token=%22a%22&user=b" {
		t.Errorf("the link keeps %q", got)
	}
}

func TestAdmittedClientReconnectsAtAnyPeerForAWhile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		groups := grouptest.Mesh("first", "other")
		other := access.New(signedOnly("s"), access.Peers{Group: groups[1]})
		successor := access.New(signedOnly("s"), access.Peers{})
		g := access.New(signedOnly("s"), access.Peers{Group: groups[0]})
		address := "live/cam?" + sign(t, g, play("live/cam"), time.Now().Add(time.Second))
		unused := "live/cam?" + sign(t, g, play("live/cam"), time.Now().Add(2*time.Second))
		var kind atomic.Value
		kind.Store("rtmp")
		go g.Run(t.Context(), func() []sessions.Info { //nolint:errcheck // always nil
			return []sessions.Info{{Stream: play(address).Stream, Client: play(address).Client, Kind: proxy.Kind(fmt.Sprint(kind.Load()))}}
		})
		expect(t, g, play(address), "")
		time.Sleep(time.Hour - time.Second)
		kind.Store("pull") // the viewer leaves
		time.Sleep(time.Minute)
		successor.Load(g.Save())
		for _, peer := range []*access.Guard{other, successor, g} {
			expect(t, peer, play(address, at("192.0.2.1")), "")
			expect(t, peer, play(address, at("192.0.2.2")), "expired")
			expect(t, peer, play(unused), "expired")
		}
		time.Sleep(76 * time.Second)
		for _, peer := range []*access.Guard{other, successor, g} {
			expect(t, peer, play(address), "expired")
		}
	})
}

func TestExpiredAddressOpensNoLaterShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		g := access.New(signedOnly("s"), access.Peers{ShowBegan: func(lb.Stream) time.Time { return began }})
		viewer := play("live/cam?" + sign(t, g, play("live/cam"), time.Now().Add(time.Second)))
		expect(t, g, viewer, "")

		time.Sleep(time.Minute)
		expect(t, g, viewer, "")

		began = time.Now()
		expect(t, g, viewer, "expired")
	})
}

func TestPullOfAnEdgePassesTheSameRules(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cluster := access.Peers{Key: func() [32]byte { return [32]byte{1} }}
		rules := []access.Rule{{From: from("10.0.0.0/8"), Keys: []string{"hidden"}}}
		config := access.Config{Publish: rules, Play: rules}
		cam := play("live/cam").Stream
		upstream := access.New(config, cluster)
		member := access.New(config, cluster).SignPull(cam, "")
		outsider := access.New(config, access.Peers{}).SignPull(cam, "srsxpull=1-2&a=b")
		if !strings.HasPrefix(outsider, "a=b&") || strings.Contains(outsider, "hidden") {
			t.Errorf("query = %s; want the other parameters and no key", outsider)
		}
		expect(t, upstream, play("live/cam?"+member), "")
		expect(t, upstream, play("live/cam?"+outsider), "no play rule")
		expect(t, upstream, play("live/cam?"+outsider, at("10.0.0.1")), "")
		expect(t, upstream, play("live/other?"+member, at("10.0.0.1")), "rule 1")
		expect(t, upstream, play("live/cam?"+member, at("10.0.0.1"), publishing), "rule 1")
		expect(t, upstream, play("live/cam?"+access.New(access.Config{}, cluster).SignPull(cam, "")), "no play rule")
		time.Sleep(11 * time.Minute)
		expect(t, upstream, play("live/cam?"+member, at("10.0.0.1")), "clock")
	})
}
