package admin_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/inet"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// follower polls no origin, so that only hooks find streams.
type follower struct{ lb.Balancer }

func (follower) Leads() bool { return false }

func startForHooks(t *testing.T, access admin.Access) (api, *proxytest.Log) {
	t.Helper()
	log := &proxytest.Log{}
	a := start(t, func(c *admin.Config) {
		c.Balancer = follower{c.Balancer}
		c.Access = access
		c.Log = slog.New(slog.NewTextHandler(log, nil))
	})
	var running sync.WaitGroup
	running.Go(func() { a.Discover(t.Context()) })
	t.Cleanup(running.Wait)
	return a, log
}

func (a api) addStatic(t *testing.T, id, ip string, apis ...string) {
	t.Helper()
	err := a.balancer.Register(t.Context(), lb.Registration{Origin: lb.Origin{
		ID: lb.OriginID(id), IP: ip, Static: true, Weight: lb.DefaultWeight, Endpoints: lb.Endpoints{RTMP: []string{ip + ":1935"}, API: apis},
	}})
	if err != nil {
		t.Fatal(err)
	}
}

func hookBody(action, server, name string) string {
	return fmt.Sprintf(`{"server_id":%q,"action":%q,"client_id":"x","vhost":"__defaultVhost__","app":"live","stream":%q,"param":""}`, server, action, name)
}

func (a api) awaitFound(t *testing.T, name string, on lb.OriginID, want bool) {
	t.Helper()
	waittest.Eventually(t, name+" is found or has ended", func() bool {
		p, _, _ := a.balancer.Lookup(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name})
		return (p.Found() && p.Origin == on) == want
	})
}

const hooks = "/api/v1/srs/hooks"

func TestHooksSucceedButCountOnlyFromTheOrigin(t *testing.T) {
	a, _ := startForHooks(t, admin.Access{})
	a.addStatic(t, "o1", "10.0.0.5")
	for _, test := range []struct {
		body, from string
		warns      bool
	}{
		{hookBody("on_publish", "o1", "elsewhere"), "10.0.0.6", true},
		{hookBody("on_publish", "o2", "unknown"), "10.0.0.6", true},
		{hookBody("on_publish", "o1", ""), "10.0.0.5", true},
		{hookBody("on_play", "o1", "played"), "10.0.0.5", false},
		{hookBody("on_publish", "vid-1", "cam"), "10.0.0.5", false},
	} {
		if status, answer := a.call("POST", hooks, test.body, test.from); status != 200 || answer["code"] != 0.0 || (answer["warnings"] != nil) != test.warns {
			t.Errorf("%s from %s: %d %v", test.body, test.from, status, answer)
		}
	}
	a.awaitFound(t, "cam", "o1", true)
	if _, total := a.balancer.List(lb.ListQuery{}); total != 1 {
		t.Errorf("%d placements; want 1", total)
	}
	a.call("POST", hooks, hookBody("on_unpublish", "vid-1", "cam"), "10.0.0.5")
	a.awaitFound(t, "cam", "o1", false)
}

func TestHooksNeedTheRegisterToken(t *testing.T) {
	allowed, _ := inet.ParseNetworks("10.0.0.0/24")
	a, _ := startForHooks(t, admin.Access{RegisterToken: "s3cret", From: allowed})
	a.addStatic(t, "o1", "10.0.0.5")
	for _, test := range []struct {
		path, from string
		want       int
	}{
		{"", "10.0.0.5", 401}, {"/wrong", "10.0.0.5", 401}, {"/s3cret", "10.0.1.5", 403}, {"/s3cret?origin=o1", "10.0.0.6", 200},
	} {
		if status, answer := a.call("POST", hooks+test.path, hookBody("on_publish", "vid-1", "cam"), test.from); status != test.want {
			t.Errorf("%+v: %d %v", test, status, answer)
		}
	}
	a.awaitFound(t, "cam", "o1", true)
}

func TestHooksTellStaticOriginsOnOneHostApart(t *testing.T) {
	a, _ := startForHooks(t, admin.Access{})
	for _, id := range []string{"a", "b"} {
		srs := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `{"code":0,"server":"vid-%s","streams":[]}`, id)
		}))
		t.Cleanup(srs.Close)
		a.addStatic(t, id, "127.0.0.1", srs.Listener.Addr().String())
	}
	waittest.Eventually(t, "both origins answer in time", func() bool {
		_, answer := a.call("POST", hooks, hookBody("on_publish", "vid-b", "cam"), "127.0.0.1")
		return answer["warnings"] == nil
	})
	a.awaitFound(t, "cam", "b", true)
}
