//go:build full

package bench

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/netns"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

const (
	// controlPeers may vote and have no clients. Five of them do vote.
	controlPeers = 7
	fleetOrigins = 20
	fleetTimeout = 2 * time.Minute
)

// largeFleet is a cluster of real processes: the control peers, then proxies and edges that do not vote.
type largeFleet struct {
	regions                 []*netns.Host // empty: all run on this machine
	control, proxies, edges []*peertest.Peer
	cluster                 peertest.Cluster
}

func (f *largeFleet) peers() []*peertest.Peer { return slices.Concat(f.control, f.proxies, f.edges) }

// place returns where the peer with a number runs. The regions take turns.
func (f *largeFleet) place(b *testing.B, number int, flags ...string) peertest.Options {
	b.Helper()
	o := peertest.Options{Binary: *scaleBinary, Node: fmt.Sprintf("peer%03d", number), Ports: peertest.FreePorts(b), Flags: flags, NotReady: true}
	if number >= controlPeers {
		o.Env = []string{"GOMAXPROCS=1"} // idle threads that look for work would take the shared processors
		o.DataDir = inMemory(b)
	}
	if len(f.regions) == 0 {
		return o
	}
	host := f.regions[number%len(f.regions)]
	p := o.Ports
	o.Host = host
	o.Flags = append(o.Flags, "-advertise", host.IP(), "-raft-multiplier", "3")
	for name, addr := range map[string]*string{
		"-rtmp": &p.RTMP, "-http": &p.HTTP, "-api": &p.API, "-rtc": &p.RTC, "-srt": &p.SRT,
		"-system-api": &p.System, "-cluster": &p.Cluster, "-gossip": &p.Gossip,
	} {
		_, port, _ := net.SplitHostPort(*addr)
		*addr = net.JoinHostPort(host.IP(), port)
		o.Flags = append(o.Flags, name, ":"+port)
	}
	return o
}

// inMemory returns a temporary folder without a disk. Each peer syncs every entry, which would
// saturate the one disk that they share here. The voters, whose writes a commit waits for, use that disk.
func inMemory(b *testing.B) string {
	b.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "srsx-bench-") //nolint:usetesting // b.TempDir is on the disk
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = os.RemoveAll(dir) })
	return dir
}

// found starts the control peers and waits until they are a cluster.
func (f *largeFleet) found(b *testing.B) {
	b.Helper()
	places := make([]peertest.Options, controlPeers)
	for i := range places {
		places[i] = f.place(b, i, "-role", "edge", "-bootstrap-expect", strconv.Itoa(controlPeers))
	}
	f.control = f.cluster.Found(b, places)
}

// grow starts the proxies and edges at once, and waits until all are ready members.
func (f *largeFleet) grow(b *testing.B, proxies, edges int) {
	b.Helper()
	for i := range proxies {
		f.proxies = append(f.proxies, f.cluster.Join(b, f.place(b, controlPeers+i, "-non-voter")))
	}
	for i := range edges {
		f.edges = append(f.edges, f.cluster.Join(b, f.place(b, controlPeers+proxies+i, "-non-voter", "-role", "edge")))
	}
	f.awaitReady(b)
}

// awaitReady polls slowly, because the peers need the processors.
func (f *largeFleet) awaitReady(b *testing.B) {
	b.Helper()
	deadline := time.Now().Add(fleetTimeout)
	for _, p := range f.peers() {
		for {
			status, body, err := p.Try(b.Context(), http.MethodGet, "/readyz", nil)
			if err == nil && status == http.StatusOK {
				break
			}
			if time.Now().After(deadline) {
				b.Fatalf("%s is not ready after %v: %d %s %v", p.Node, fleetTimeout, status, body, err)
			}
			time.Sleep(100 * time.Millisecond)
		}
	}
}

// startOrigins gives each of the first proxies an origin in its region, which registers there.
func (f *largeFleet) startOrigins(b *testing.B) {
	b.Helper()
	for i := range fleetOrigins {
		p := f.proxies[i%len(f.proxies)]
		config := origintest.Config{Register: p.Register()}
		if host, ok := p.Host.(*netns.Host); ok {
			config.Host = host
		}
		origintest.Start(b, config)
	}
	f.control[0].AwaitOrigins(b, fleetOrigins)
}

// leader waits until a running control peer says that it leads.
func (f *largeFleet) leader(b *testing.B) (leader *peertest.Peer) {
	b.Helper()
	waittest.Within(b, fleetTimeout, "a leader", func() bool {
		for _, leader = range f.control {
			if leaderAt(b.Context(), leader) == leader.Node {
				return true
			}
		}
		return false
	})
	return leader
}

// clientOf returns the target of a client in a peer's own region.
func clientOf(p *peertest.Peer) mediatest.Target {
	return mediatest.Target{Addr: p.RTMP, App: "live", From: p.Host}
}
