//go:build full && linux

package e2e

import (
	"bufio"
	"encoding/json"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// hosted is a fleet with one host per peer and default ports and timeouts. All peers use one seed
// name.
type hosted struct {
	*fleet

	lan   *netns.Network
	hosts []*netns.Host // of the peers
	crowd *netns.Host   // where encoders and players are

	placed atomic.Int64
}

const seeds = "peers.test"

// startHosted runs n equal peers that found their cluster together.
func startHosted(t *testing.T, n int, flags ...string) *hosted {
	t.Helper()
	lan := netns.New(t)
	c := peertest.Cluster{Seeds: seeds, Flags: flags, Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}} // for sessions of peers that stop
	h := &hosted{lan: lan, crowd: lan.Host(t), fleet: &fleet{Cluster: c}}

	options := make([]peertest.Options, n)
	for i := range options {
		h.hosts = append(h.hosts, lan.Host(t))
		options[i].Host = h.hosts[i]
	}
	h.nameSeeds(t)
	h.peers = h.Found(t, options)

	return h
}

// nameSeeds points the seed name at the peers' current addresses.
func (h *hosted) nameSeeds(t *testing.T) {
	t.Helper()
	addresses := make([]string, len(h.hosts))
	for i, host := range h.hosts {
		addresses[i] = host.IP()
	}
	h.lan.Name(t, seeds, addresses...)
}

// register runs an origin on a host of its own, whose heartbeats go to peer i.
func (h *hosted) register(t *testing.T, id string, i int) *origintest.Origin {
	t.Helper()
	o := origintest.Start(t, origintest.Config{
		Server: id, Register: h.peers[i].Register(), Interval: time.Second, Host: h.lan.Host(t),
	})
	for _, p := range h.peers {
		waittest.Within(t, 30*time.Second, id+" is up", func() bool { return p.Origins(t)[id].State == "up" })
	}
	return o
}

// live is the app at a peer, as the crowd reaches it.
func (h *hosted) live(i int) mediatest.Target {
	to := live(h.peers[i].RTMP)
	to.From = h.crowd
	return to
}

// others returns the indices of all peers but one.
func (h *hosted) others(i int) []int {
	var others []int
	for j := range h.peers {
		if j != i {
			others = append(others, j)
		}
	}
	return others
}

// requireUncut checks that no encoder was disconnected.
func requireUncut(t *testing.T, encoders []*encoder) {
	t.Helper()
	for _, e := range encoders {
		if _, cuts := e.measured(); cuts > 0 {
			t.Errorf("%s was cut off %d times; want it to go on", e.name, cuts)
		}
	}
}

// longestGap returns the longest time that any viewer went without a frame.
func longestGap(viewers []*viewer) time.Duration {
	var longest time.Duration
	for _, v := range viewers {
		_, _, gap, _ := v.seen()
		longest = max(longest, gap)
	}
	return longest.Round(time.Millisecond)
}

// place briefly publishes a new stream through peer i and returns its name.
func (h *hosted) place(t *testing.T, i int) (name string, err error) {
	t.Helper()
	name = fmt.Sprintf("new%d", h.placed.Add(1))
	return name, publishOnce(t, h.live(i), name)
}

// leadership is a leader change in a peer's log.
type leadership struct {
	Leader      string
	Term        int
	Established bool
}

// leaderships returns the leader changes that a peer has logged.
func leaderships(t *testing.T, p *peertest.Peer) []leadership {
	t.Helper()
	var said []leadership
	for line := bufio.NewScanner(strings.NewReader(p.Output())); line.Scan(); {
		if !strings.Contains(line.Text(), `"leadership changed"`) {
			continue
		}
		var l leadership
		if err := json.Unmarshal(line.Bytes(), &l); err != nil {
			t.Fatalf("log: %v in %s", err, line.Text())
		}
		said = append(said, l)
	}
	return said
}

// publish publishes a stream until the test ends.
func publish(t *testing.T, to mediatest.Target, name string) *mediatest.Client {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), to)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	err = c.Publish(name)
	if err != nil {
		t.Fatalf("publish %s: %v", name, err)
	}
	return c
}
