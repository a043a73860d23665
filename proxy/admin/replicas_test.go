package admin_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/health"
	"srsx/proxy/session/routing"
	"srsx/test/kit/waittest"
)

func (a api) put(t *testing.T, o lb.Origin) {
	t.Helper()
	o.Weight = lb.DefaultWeight
	o.Endpoints.RTMP = []string{o.IP + ":1935"}
	if err := a.balancer.Register(t.Context(), lb.Registration{Origin: o}); err != nil {
		t.Fatal(err)
	}
}

func (a api) states() string {
	var states strings.Builder
	for _, o := range a.balancer.Origins() {
		_, _ = fmt.Fprintf(&states, "%s %s %d;", o.IP, o.State, o.Weight)
	}
	return states.String()
}

func TestConfiguredIDStandsForAllReplicas(t *testing.T) {
	a := start(t, func(c *admin.Config) { c.Probe = func(context.Context, lb.Origin) error { return nil } })
	for id, ip := range map[lb.OriginID]string{"srs": "10.0.0.1", "srs@10.0.0.2": "10.0.0.2"} {
		a.put(t, lb.Origin{ID: id, DeviceID: "srs", IP: ip, Static: true, Incarnation: lb.Incarnation{Server: "srs"}})
	}
	for _, name := range []string{"a", "b"} {
		if _, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}}); err != nil {
			t.Fatal(err)
		}
	}
	_, list := a.call("GET", "/api/v1/origins", "", "127.0.0.1")
	if text := fmt.Sprint(list); !strings.Contains(text, " id:srs@10.0.0.1 ") || !strings.Contains(text, " id:srs@10.0.0.2 ") {
		t.Errorf("list = %s; want an id of its own for each", text)
	}
	_, one := a.call("GET", "/api/v1/origins/srs", "", "127.0.0.1")
	if text := fmt.Sprint(one); !strings.Contains(text, "streams:2") || !strings.Contains(text, "replicas:[srs@10.0.0.1 srs@10.0.0.2]") {
		t.Errorf("srs = %s; want the streams of both", text)
	}
	for _, step := range []struct {
		method, path, body string
		status             int
		want               string
	}{
		{"PUT", "srs/drain", `{"keep":true}`, 200, "10.0.0.1 draining 100;10.0.0.2 draining 100;"},
		{"PUT", "srs@10.0.0.1/ready", "{}", 200, "10.0.0.1 up 100;10.0.0.2 draining 100;"},
		{"PUT", "srs/weight", `{"weight":7}`, 200, "10.0.0.1 up 7;10.0.0.2 draining 7;"},
		{"PUT", "srs/weight", `{"weight":-1}`, 400, "10.0.0.1 up 7;10.0.0.2 draining 7;"},
		{"PUT", "srs@10.0.0.9/ready", "{}", 404, "10.0.0.1 up 7;10.0.0.2 draining 7;"},
		{"GET", "srs/check", "", 200, "10.0.0.1 up 7;10.0.0.2 draining 7;"},
		{"GET", "srs/plan", "", 409, "10.0.0.1 up 7;10.0.0.2 draining 7;"},
		{"DELETE", "srs", "", 200, ""},
	} {
		status, body := a.call(step.method, "/api/v1/origins/"+step.path, step.body, "127.0.0.1")
		if status != step.status || a.states() != step.want {
			t.Errorf("%s %s = %d %v, and origins are %q; want %d and %q", step.method, step.path, status, body, a.states(), step.status, step.want)
		}
	}
}

func TestNameMeansTheSuccessorOfAContainer(t *testing.T) {
	a := startWith(t, func(_ context.Context, o lb.Origin) error {
		if o.ID == "old" {
			return lb.OtherOriginError{Server: "new"}
		}
		return nil
	}, nil)
	a.put(t, lb.Origin{ID: "old", DeviceID: "one", IP: "10.0.0.1"})
	_, err := a.balancer.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: "v", App: "a", Name: "keeps it listed"}})
	if err != nil {
		t.Fatal(err)
	}
	a.put(t, lb.Origin{ID: "new", DeviceID: "one", IP: "10.0.0.1"})
	waittest.Eventually(t, "the old run is down", func() bool { return a.states() == "10.0.0.1 up 100;10.0.0.1 down 100;" })
	if status, body := a.call("PUT", "/api/v1/origins/one/drain", `{}`, "127.0.0.1"); status != http.StatusOK {
		t.Errorf("drain by name = %d %v", status, body)
	}
	if o, _ := a.balancer.Origin("new"); o.State != lb.Draining {
		t.Errorf("the new run is %s", o.State)
	}
}

func TestDoctorNamesOriginsThatDoNotServe(t *testing.T) {
	var router *routing.Router
	a := startWith(t, func(_ context.Context, o lb.Origin) error {
		if o.ID == "a" {
			return lb.ErrSilentPort
		}
		return nil
	}, func(c *admin.Config) {
		router = routing.New(c.Balancer, routing.Config{})
		c.Sessions = router
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
	})
	a.put(t, lb.Origin{ID: "a", IP: "10.0.0.1"})
	a.put(t, lb.Origin{ID: "b", IP: "10.0.0.2"})

	b, _ := a.balancer.Origin("b")
	router.Health().Note(t.Context(), &b.Origin, lb.RTMP, health.Event{Kind: health.Refused})
	for range 3 {
		router.Health().Note(t.Context(), &b.Origin, lb.RTMP, health.Event{Kind: health.Failed})
	}
	a.balancer.Suspect("a", lb.SilentPortError{Port: lb.RTMP})
	waittest.Eventually(t, "a is down", func() bool { return strings.Contains(a.states(), "down") })
	_, body := a.call("GET", "/api/v1/doctor", "", "127.0.0.1")
	for _, want := range []string{"a is down: its rtmp port accepts connections", "b does not serve: 3 sessions", "b is not known to have accepted", "0 of 2 take"} {
		if !strings.Contains(fmt.Sprint(body), want) {
			t.Errorf("doctor = %v; want %q", body, want)
		}
	}
}
