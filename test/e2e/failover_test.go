//go:build full && linux

package e2e

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/netns"
	"srsx/test/kit/waittest"
)

// Each case has its own cluster, because a leader that wakes up doubles the timeouts of the next election.
func TestNewStreamsOutlastASilentLeaderInTime(t *testing.T) {
	t.Parallel()

	t.Run("stopped", func(t *testing.T) { placeAfterSilence(t, "stopped", stopLeader) })
	t.Run("cutoff", func(t *testing.T) { placeAfterSilence(t, "cutoff", cutOffLeader) })
}

func stopLeader(t *testing.T, h *hosted, leader int) (end func()) {
	t.Helper()

	h.peers[leader].Signal(t, syscall.SIGSTOP)

	return func() { h.peers[leader].Signal(t, syscall.SIGCONT) }
}

func cutOffLeader(t *testing.T, h *hosted, leader int) (end func()) {
	t.Helper()

	h.hosts[leader].Cut(t, append([]*netns.Host{h.crowd}, h.hosts...)...)

	return func() { h.hosts[leader].Heal(t) }
}

func placeAfterSilence(t *testing.T, name string, silence func(t *testing.T, h *hosted, leader int) (end func())) {
	t.Helper()

	h := startHosted(t, 3)
	h.register(t, "o1", 0)
	h.register(t, "o2", 1)

	leader := h.leader(t, 0)
	encoders := startEncoders(t, h.live(h.others(leader)[0]), name, 3)
	awaitPublishing(t, encoders)
	viewers := startViewers(t, h.live(h.others(leader)[1]), name, 3)
	requireNoLoss(t, viewers, 5)

	end := silence(t, h, leader)
	began := time.Now()
	for i, peer := range h.others(leader) {
		publish(t, h.live(peer), fmt.Sprintf("%s-new%d", name, i)) // stays published, so the old leader has time to learn of it
		if i == 0 {
			t.Logf("new stream placed %v after the leader was %s", time.Since(began).Round(time.Millisecond), name)
		}
	}

	requireTime(t, "a new stream at each other peer", time.Since(began), 4*time.Second)
	requireNoLoss(t, viewers, 50)

	end()
	h.awaitMembers(t, 3)
	waittest.Within(t, 30*time.Second, "the silent leader knows what was placed", func() bool {
		_, known := h.peers[leader].Placements(t)["live/"+name+"-new0"]
		return known
	})

	requireNoLoss(t, viewers, 10)
	requireUncut(t, encoders)
	t.Logf("the longest time between two frames was %v", longestGap(viewers))
}
