package admin_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin"
	"srsx/proxy/gate/access"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

// edgeAPI serves SRS's API at a peer with three viewers and their pull. It returns a viewer's id.
func edgeAPI(t *testing.T, role string) (api, uint64) {
	t.Helper()
	var router *routing.Router
	a := start(t, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
		c.Role = proxy.PeerRole(role)
		c.Redact = access.New(access.Config{Play: []access.Rule{{}}}, access.Peers{}).Redact
	})
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"code":0,"vhosts":[{"name":"__defaultVhost__","clients":2}],
			"streams":[{"url":"/live/cam","clients":2,"video":{"codec":"H264"},"tcUrl":"rtmp://h/live?key=hidden"}],
			"clients":[{"url":"/live/cam","publish":true},{"url":"/live/cam","publish":false,"alive":%f}]}`, time.Since(router.Sessions()[0].Started).Seconds())
	}))
	t.Cleanup(server.Close)
	origin := routertest.StaticOrigin("o", server.Listener.Addr().String(), "")
	origin.Endpoints.API = origin.Endpoints.RTMP
	if err := a.balancer.Register(t.Context(), lb.Registration{Origin: origin}); err != nil {
		t.Fatal(err)
	}
	for _, kind := range []proxy.Kind{"pull", "rtmp", "flv", "whep"} {
		session, err := router.Open(t.Context(), proxy.Request{
			Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Kind: kind, Shared: kind != "pull", TcURL: "rtmp://h/live?key=hidden",
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { session.End(nil) })
	}
	return api{Server: a.Server, handler: a.SRS()}, router.Sessions()[3].ID
}

func TestSRSAPIOfAnEdgeListsItsViewers(t *testing.T) {
	t.Parallel()
	for role, want := range map[string]struct{ players, clients int }{"proxy": {1, 2}, "edge": {3, 3}, "both": {3, 4}} {
		a, viewer := edgeAPI(t, role)
		expect := func(path, text string, n int) {
			_, body := a.call("GET", "/api/v1/"+path, "", "127.0.0.1")
			if got := fmt.Sprint(body); strings.Count(got, text) != n || strings.Contains(got, "hidden") {
				t.Errorf("role %s: %s = %s; want %q %d times, and no key", role, path, got, text, n)
			}
		}
		expect("clients/", "publish:false", want.players)
		expect("clients/?start=1&count=1", "publish:false", 1)
		expect(fmt.Sprint("clients/", viewer), "type:rtc-play", 1)
		expect("streams/", "H264", 1)
		expect("streams/", fmt.Sprint("clients:", want.clients), 1)
		expect("vhosts/", fmt.Sprint("clients:", want.clients), 1)
	}
}
