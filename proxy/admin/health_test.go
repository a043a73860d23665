package admin_test

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
)

func TestDrainingPeerIsNotReady(t *testing.T) {
	a := start(t, nil)
	a.Drain()
	if status, _ := a.call("GET", "/readyz", "", "9.9.9.9"); status != 503 {
		t.Errorf("readyz = %d; want 503", status)
	}
	if status, _ := a.call("GET", "/livez", "", "9.9.9.9"); status != 200 {
		t.Errorf("livez = %d; want 200", status)
	}
}

// undecided is a balancer whose Decisive returns err.
type undecided struct {
	lb.Balancer
	err error
}

func (u *undecided) Decisive() error { return u.err }

func TestAnElectionIsNotAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, grace := range []time.Duration{15 * time.Second, 0} {
			backend := &undecided{}
			a := start(t, func(c *admin.Config) {
				backend.Balancer = c.Balancer
				c.Balancer = backend
				c.ReadyGrace = grace
			})
			ready := func() int {
				status, _ := a.call("GET", "/readyz", "", "9.9.9.9")
				return status
			}
			for _, step := range []struct {
				err   error
				after time.Duration
				want  int
			}{
				{lb.ErrUndecided, 0, 200},
				{lb.ErrUndecided, 14 * time.Second, 200},
				{nil, 0, 200}, // resets the grace time
				{lb.ErrUndecided, 0, 200},
				{lb.ErrUndecided, 14 * time.Second, 200},
				{lb.ErrUndecided, 2 * time.Second, map[bool]int{true: 200, false: 503}[grace == 0]},
				{nil, 0, 200},
				{lb.ErrClosed, 0, 503},
			} {
				time.Sleep(step.after)
				backend.err = step.err
				if got := ready(); got != step.want {
					t.Errorf("grace %s, %v after %s: readyz = %d; want %d", grace, step.err, step.after, got, step.want)
				}
			}
			_ = a.balancer.Close()
		}
	})
}

func TestDegradedPeerIsTheLastResort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var othersDecide bool
		var notJoined error
		a := start(t, func(c *admin.Config) {
			c.Balancer = &undecided{c.Balancer, lb.ErrUndecided}
			c.ReadyGrace = time.Second
			c.OthersDecide = func() bool { return othersDecide }
			c.Joined = func() error { return notJoined }
		})
		defer func() { _ = a.balancer.Close() }()

		check := func(when, query string, want int) {
			if status, _ := a.call("GET", "/readyz"+query, "", "9.9.9.9"); status != want {
				t.Errorf("%s: /readyz%s = %d; want %d", when, query, status, want)
			}
		}

		check("within the grace", "", 200)
		time.Sleep(time.Minute)
		check("in an outage", "", 503)
		check("in an outage", "?degraded=false", 503)
		check("in an outage", "?degraded=true", 200)

		othersDecide = true
		check("beside better peers", "?degraded=true", 503)

		othersDecide = false
		notJoined = lb.ErrUndecided
		check("without its rules", "?degraded=true", 503)

		notJoined = nil
		a.Drain()
		check("while it stops", "?degraded=true", 503)
	})
}

// Some load balancers check only twice a minute.
func TestSlowHealthChecksAreNoticed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, nil)
		check := func() { a.call("GET", "/readyz", "", "9.9.9.9") }
		check()
		if a.IsHealthChecked() {
			t.Error("a single check counts as a load balancer")
		}
		for range 3 {
			time.Sleep(30 * time.Second)
			check()
			time.Sleep(29 * time.Second)
			if !a.IsHealthChecked() {
				t.Error("checks at an interval of up to a minute do not count")
			}
		}
		time.Sleep(3 * time.Minute)
		if a.IsHealthChecked() {
			t.Error("a load balancer that has gone still counts")
		}
	})
}

func TestReadyGraceCountsFromTheOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := start(t, func(c *admin.Config) {
			c.Balancer = &undecided{c.Balancer, lb.ErrUndecided}
			c.ReadyGrace = 3 * time.Second
		})
		a.runInBackground(t)
		time.Sleep(5 * time.Second)
		if status, _ := a.call("GET", "/readyz", "", "9.9.9.9"); status != http.StatusServiceUnavailable {
			t.Errorf("the first health check after the grace time gets %d; want 503", status)
		}
	})
}
