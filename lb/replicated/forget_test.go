package replicated_test

import (
	"context"
	"errors"
	"net"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/replicated"
)

// hosts is a cluster of three, and the servers that run at each address.
type hosts struct {
	*testing.T

	peers []*peer

	mu      sync.Mutex
	running map[string]lb.Origin // by address; they send heartbeats
	silent  map[string]bool      // addresses whose HTTP port answers nothing
	unnamed bool                 // servers do not tell their id
}

func withHosts(t *testing.T, limit int, test func(h *hosts)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{T: t, running: make(map[string]lb.Origin), silent: make(map[string]bool)}
		h.peers = peers(t, 3, func(_ int, c *replicated.Config) {
			c.Probe = h.probe
			c.Limits.Origins = limit
		})
		test(h)
	})
}

func (h *hosts) probe(_ context.Context, o lb.Origin) error {
	time.Sleep(probeTime)
	h.mu.Lock()
	defer h.mu.Unlock()
	host, port, _ := net.SplitHostPort(o.Endpoints.Of(o.Endpoints.First())[0])
	there, runs := h.running[host]
	switch {
	case !runs:
		return errors.New("connection refused")
	case port == "8080" && h.silent[host]:
		return lb.ErrSilentPort
	case o.Incarnation.Server != "" && there.ID != o.ID && !h.unnamed:
		return lb.OtherOriginError{Server: string(there.ID)}
	default:
		return nil
	}
}

// run starts a server in the place of the one at an address, and returns the result of its first heartbeat.
func (h *hosts) run(id lb.OriginID, name, address string) error {
	o := lb.Origin{
		ID: id, Incarnation: lb.Incarnation{Server: string(id), PID: time.Now().String()}, DeviceID: name, IP: address, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{address + ":1935"}, HTTP: []string{address + ":8080"}},
	}
	h.change(func() { h.running[address] = o })
	return h.peers[2].Register(h.Context(), lb.Registration{Origin: o})
}

func (h *hosts) change(do func()) {
	h.mu.Lock()
	defer h.mu.Unlock()
	do()
}

func (h *hosts) stop(address string) { h.change(func() { delete(h.running, address) }) }

// pass lets time go by, with a heartbeat of each server every five seconds.
func (h *hosts) pass(d time.Duration) {
	const interval = 5 * time.Second
	for range d / interval {
		after(interval)
		var all []lb.Origin
		h.change(func() {
			for _, o := range h.running {
				all = append(all, o)
			}
		})
		for _, o := range all {
			_ = h.peers[2].Register(h.Context(), lb.Registration{Origin: o})
		}
	}
	synctest.Wait()
}

func (h *hosts) must(err error) {
	h.Helper()
	if err != nil {
		h.Fatal(err)
	}
}

// require checks an origin's state, or "forgotten", at a follower.
func (h *hosts) require(id lb.OriginID, want string) lb.OriginStatus {
	h.Helper()
	o, known := h.peers[1].Origin(id)
	got := o.State.String()
	if !known {
		got = "forgotten"
	}
	if got != want {
		h.Fatalf("%s is %s (%s); want %s", id, got, o.WhyDown, want)
	}
	return o
}

func (h *hosts) drainAndWeigh(id lb.OriginID) {
	h.Helper()
	h.must(h.peers[1].Evacuate(h.Context(), id, time.Time{}))
	h.must(h.peers[1].SetWeight(h.Context(), id, 7))
}

func (h *hosts) requireDrainAndWeight(id lb.OriginID) {
	h.Helper()
	if o := h.require(id, "draining"); o.Weight != 7 || !o.Evacuating || o.HasDeadline() {
		h.Fatalf("%s = %+v; want its drain and weight", id, o)
	}
}

func TestGoneOriginIsForgottenAndReturnsWithItsSettings(t *testing.T) {
	for _, id := range []lb.OriginID{"a", "new id"} {
		withHosts(t, 0, func(h *hosts) {
			h.must(h.run("a", "one", "h1"))
			h.drainAndWeigh("a")
			h.stop("h1")
			h.pass(9 * time.Minute)
			h.require("a", "down")
			h.pass(2 * time.Minute)
			h.require("a", "forgotten")
			h.pass(time.Hour)
			h.must(h.run(id, "one", "h1"))
			h.requireDrainAndWeight(id)

			// The settings are used up.
			h.must(h.peers[1].Remove(h.Context(), id))
			h.pass(5 * time.Second)
			h.require(id, "up")
		})
	}
}

func TestRebuiltHostGetsItsSettingsAtANewAddress(t *testing.T) {
	for _, away := range []time.Duration{time.Minute, 11 * time.Minute} {
		for _, otherName := range []string{"two", "one"} {
			withHosts(t, 0, func(h *hosts) {
				h.must(h.run("a", "one", "h1"))
				h.must(h.run("b", otherName, "h2"))
				h.drainAndWeigh("a")
				h.stop("h1")
				h.pass(away)

				h.must(h.run("rebuilt", "one", "h3"))
				if otherName == "one" { // replicas of one file
					h.require("rebuilt", "up")
				} else {
					h.requireDrainAndWeight("rebuilt")
				}
			})
		}
	}
}

func TestDownOriginsDoNotCountAgainstTheLimit(t *testing.T) {
	withHosts(t, 1, func(h *hosts) {
		h.must(h.run("a", "one", "h1"))
		if err := h.run("b", "two", "h2"); !errors.Is(err, lb.ErrLimit) {
			h.Fatalf("a second origin: %v; want the limit", err)
		}
		h.stop("h1")
		h.pass(45 * time.Second)
		h.require("a", "down")
		h.require("b", "up")
	})
}

func TestOriginWithASessionIsNotForgotten(t *testing.T) {
	withHosts(t, 0, func(h *hosts) {
		h.must(h.run("a", "one", "h1"))
		_, err := h.peers[1].Acquire(h.Context(), lb.Want{Stream: lb.Stream{VHost: "v", App: "a", Name: "s"}})
		h.must(err)
		h.stop("h1")
		h.pass(12 * time.Minute)
		h.require("a", "down")
	})
}

func TestContainerWithANewIDReplacesItsFormerRun(t *testing.T) {
	for wait, unnamed := range map[time.Duration]bool{5 * time.Second: false, 45 * time.Second: true} {
		withHosts(t, 0, func(h *hosts) {
			h.change(func() { h.unnamed = unnamed })
			h.must(h.run("a", "one", "h1"))
			h.drainAndWeigh("a")
			h.must(h.run("b", "one", "h1"))
			h.requireDrainAndWeight("b")
			h.pass(wait)
			h.require("a", "forgotten")
			h.requireDrainAndWeight("b")
		})
	}
}

func TestOtherOriginAtAnAddressInheritsNothing(t *testing.T) {
	for name, names := range map[string][3]string{
		"another pod": {"one", "two", "three"}, "replicas of one file": {"srs", "srs", "srs"}, "no names": {"", "", "three"},
	} {
		t.Run(name, func(t *testing.T) {
			withHosts(t, 0, func(h *hosts) {
				h.must(h.run("a", names[0], "h1"))
				h.must(h.run("c", names[2], "h2"))
				h.drainAndWeigh("a")
				h.must(h.run("b", names[1], "h1"))
				h.pass(time.Minute)
				if o, known := h.peers[1].Origin("a"); known && o.State != lb.Down {
					h.Errorf("a is %s on the answers of b", o.State)
				}
				h.require("b", "up")
				h.must(h.run("a", names[0], "h3"))
				h.requireDrainAndWeight("a")
			})
		})
	}
}

func TestOriginsSwapAddresses(t *testing.T) {
	withHosts(t, 0, func(h *hosts) {
		h.must(h.run("a", "srs", "h1"))
		h.must(h.run("b", "srs", "h2"))
		h.drainAndWeigh("a")
		h.pass(5 * time.Second)
		_ = h.run("a", "srs", "h2") // the first heartbeats may be refused
		_ = h.run("b", "srs", "h1")
		h.pass(15 * time.Second)
		h.requireDrainAndWeight("a")
		if a, b := h.require("a", "draining"), h.require("b", "up"); a.IP != "h2" || b.IP != "h1" {
			h.Errorf("a is at %s and b at %s", a.IP, b.IP)
		}
	})
}

// A script's heartbeat need not have the id that the server tells.
func TestOriginUnderAnIDOfItsOwnStaysUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 3, func(_ int, c *replicated.Config) {
			c.Probe = func(context.Context, lb.Origin) error { return lb.OtherOriginError{Server: "vid-1"} }
		})
		h := &hosts{T: t, peers: all, running: make(map[string]lb.Origin)}
		h.must(h.run("a", "one", "h1"))
		h.pass(5 * time.Second)
		all[1].Suspect("a", errors.New("false alarm"))
		after(3 * time.Second)
		h.require("a", "up")
		h.stop("h1")
		h.pass(45 * time.Second)
		h.require("a", "down")
	})
}

func TestSilentPortKeepsAnOriginDownInSpiteOfHeartbeats(t *testing.T) {
	withHosts(t, 0, func(h *hosts) {
		silence := lb.SilentPortError{Port: lb.HTTP}
		h.must(h.run("a", "one", "h1"))
		h.must(h.run("b", "two", "h2"))
		h.peers[1].Suspect("a", silence)
		h.pass(5 * time.Second)
		h.require("a", "up") // one peer's word is not enough

		h.change(func() { h.silent = map[string]bool{"h1": true, "h2": true} })
		h.peers[1].Suspect("a", silence)
		h.peers[1].Suspect("b", silence)
		h.pass(5 * time.Second)
		h.require("a", "up") // b is no better

		h.change(func() { h.silent = map[string]bool{"h1": true} })
		h.peers[1].Suspect("a", silence)
		events, cancel := h.peers[1].Events()
		defer cancel()
		h.pass(15 * time.Minute)
		if o := h.require("a", "down"); o.WhyDown.Text != silence.Error() || len(events) != 1 {
			h.Errorf("down because %q, after %d events; want one for its port", o.WhyDown, len(events))
		}
		h.require("b", "up")

		h.stop("h2")
		h.pass(45 * time.Second)
		h.require("a", "up") // its other ports are better than nothing
	})
}
