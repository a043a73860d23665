package admin_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/doctor"
)

// withSuspect is a balancer that suspects live/bad.
type withSuspect struct{ lb.Balancer }

func (withSuspect) SuspectStreams() []lb.SuspectStream {
	bad := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "bad"}

	return []lb.SuspectStream{{Stream: bad, Crashed: []string{"a", "b", "c"}, ReleasedIn: 90 * time.Second}}
}

func TestDoctorNamesASuspectAndItsRelease(t *testing.T) {
	a := start(t, func(c *admin.Config) {
		c.Balancer = withSuspect{c.Balancer}
		c.Diagnose = func(context.Context) []doctor.Finding { return nil }
	})

	_, body := a.call("GET", "/api/v1/doctor", "", "127.0.0.1")

	for _, want := range []string{"live/bad seems to crash origins: a, b, c", "for 1m30s", "srsx placement forget live/bad"} {
		if !strings.Contains(fmt.Sprint(body), want) {
			t.Errorf("doctor = %v; want %q", body, want)
		}
	}
}
