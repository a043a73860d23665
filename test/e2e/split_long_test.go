//go:build full && linux && long

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// splitLasts far exceeds peer leases, the origin TTL and every retry backoff.
const splitLasts = 5 * time.Minute

// The isolated peer was the leader, and is the only one to receive one origin's heartbeats.
func TestStreamsOutliveASplitOfFiveMinutes(t *testing.T) {
	t.Parallel()
	h := startHosted(t, 3, "-place-timeout", "2s", "-ready-grace", "2s")
	alone := h.leader(t, 0)
	a := h.others(alone)[0]
	b := h.others(alone)[1]
	h.register(t, "o1", a)
	h.register(t, "o2", alone)
	within := startEncoders(t, h.live(alone), "within", 4)
	without := startEncoders(t, h.live(a), "without", 4)
	encoders := slices.Concat(within, without)
	awaitPublishing(t, encoders)
	ending := publish(t, h.live(alone), "ending")
	viewers := slices.Concat(
		startViewers(t, h.live(alone), "within", 4), startViewers(t, h.live(b), "within", 2), // two streams have no viewer on the majority side
		startViewers(t, h.live(alone), "without", 2), startViewers(t, h.live(b), "without", 4),
	)
	requireNoLoss(t, viewers, 10)
	publish(t, h.live(alone), "again").Close() // done last: it expires after ten seconds
	waittest.Within(t, 30*time.Second, "live/again has no publisher", func() bool { return !publishing(t, h.peers[alone], "live/again")() })
	before := h.awaitAgreement(t, "live/ending", "live/again")

	h.hosts[alone].Cut(t, h.hosts[a], h.hosts[b])
	over := time.After(splitLasts)
	requireRefusals(t, h.peers[alone], h.crowd)
	if err := publishOnce(t, h.live(alone), "again"); err != nil {
		t.Errorf("publish of a known stream = %v; want it to go on", err)
	}
	viewers = slices.Concat(viewers, startViewers(t, h.live(alone), "within", 1), startViewers(t, h.live(alone), "without", 1))
	var placed []string
	for _, i := range []int{a, b} {
		name, err := h.place(t, i)
		if err != nil {
			t.Errorf("new stream through %s = %v; want the majority to place it", h.peers[i].Node, err)
		}
		placed = append(placed, "live/"+name)
		if h.stale(t, i) {
			t.Errorf("%s says that it is stale; want it to have a leader", h.peers[i].Node)
		}
	}
	if !h.stale(t, alone) {
		t.Error("the peer that is alone does not say that it is stale")
	}
	ending.Close()
	for split := true; split; {
		select {
		case <-over:
			split = false
		case <-time.After(5 * time.Second):
		}
		requireNoLoss(t, viewers, 50)
		if t.Failed() {
			t.FailNow()
		}
	}
	requireRefusals(t, h.peers[alone], h.crowd)

	h.hosts[alone].Heal(t)
	healed := time.Now()
	waittest.Within(t, 30*time.Second, "the peer that was alone places streams", func() bool {
		_, err := h.place(t, alone)
		return err == nil
	})
	t.Logf("it placed streams again after %v", time.Since(healed).Round(time.Millisecond))
	h.awaitMembers(t, 3)
	t.Logf("all members were together again after %v", time.Since(healed).Round(time.Millisecond))
	h.awaitAgreement(t)
	t.Logf("all agreed after %v", time.Since(healed).Round(time.Millisecond))
	requireNoLoss(t, viewers, 250) // longer than a stream is kept after its last holder
	requireUncut(t, encoders)
	t.Logf("the longest time between two frames was %v", longestGap(viewers))
	after := h.awaitAgreement(t)
	for _, e := range encoders {
		name := "live/" + e.name
		got := after[name]
		want := before[name]
		want.Sessions = got.Sessions // more viewers have joined
		if got != want {
			t.Errorf("%s = %+v; want it as before, %+v", name, got, want)
		}
	}
	for _, name := range append(placed, "live/again") {
		if p, ok := after[name]; ok {
			t.Errorf("%s = %+v; want it gone: it has no holder", name, p)
		}
	}
	// Only the expired peer knew that the stream had no holder, so the placement stays for ten
	// minutes.
	if p := after["live/ending"]; p.Publishing {
		t.Errorf("live/ending = %+v; want no publisher", p)
	}
}

// awaitAgreement waits until all peers have the same placements, those named
// among them, and returns them.
func (h *hosted) awaitAgreement(t *testing.T, names ...string) map[string]peertest.PlacementState {
	t.Helper()
	var all map[string]peertest.PlacementState
	waittest.Within(t, 60*time.Second, "all peers agree", func() bool {
		for i, p := range h.peers {
			its := p.Placements(t)
			if i > 0 && !maps.Equal(all, its) {
				return false
			}
			all = its
		}
		return !slices.ContainsFunc(names, func(name string) bool { return all[name].Origin == "" })
	})
	return all
}

// stale reports whether a peer says that its answers may be out of date.
func (h *hosted) stale(t *testing.T, i int) bool {
	t.Helper()
	var reply struct {
		Data struct{ Freshness struct{ Stale bool } }
	}
	_, body := h.peers[i].Call(t, http.MethodGet, "/api/v1/placements", nil)
	if err := json.Unmarshal([]byte(body), &reply); err != nil {
		t.Fatal(fmt.Errorf("placements: %w in %s", err, body))
	}
	return reply.Data.Freshness.Stale
}
