//go:build full

package bench

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// fleet is three peers of the real binary, in front of one origin.
type fleet struct {
	peertest.Cluster

	peers []*peertest.Peer
	from  mediatest.Dialer // where encoders are; nil: this machine
	next  int              // number of the next stream
}

// startFleet founds a cluster of three.
func startFleet(b *testing.B) *fleet {
	b.Helper()
	f := &fleet{}
	f.bootstrap(b, origintest.Start(b, origintest.Config{}), make([]peertest.Options, 3))
	return f
}

// bootstrap starts the peers and waits until they form a cluster.
func (f *fleet) bootstrap(b *testing.B, origin *origintest.Origin, places []peertest.Options) {
	b.Helper()
	f.Config = fmt.Sprintf("origins: [{id: origin, rtmp: [%q], http: [%q]}]\n", origin.RTMP(), origin.HTTP())
	f.peers = f.Found(b, places)
	f.settle(b)
}

// settle waits until each peer sees all voters and a leader, and can place a stream.
func (f *fleet) settle(b *testing.B) {
	b.Helper()
	for _, p := range f.peers {
		waittest.Within(b, time.Minute, p.Node+" is one of three", func() bool {
			members, _ := p.Members(b.Context()) // empty if the peer does not answer
			maps.DeleteFunc(members, func(_ string, m peertest.MemberState) bool { return m.Role != "voter" && m.Role != "leader" })
			return peertest.IsWhole(members, len(f.peers))
		})
		waittest.Within(b, time.Minute, p.Node+" places", func() bool { return f.publish(p) == nil })
	}
}

func (f *fleet) read(b *testing.B, p *peertest.Peer, path string, into any) {
	b.Helper()
	status, body := p.Call(b, http.MethodGet, path, nil)
	if status != http.StatusOK {
		b.Fatalf("GET %s = %d %s", path, status, body)
	}
	if err := json.Unmarshal([]byte(body), into); err != nil {
		b.Fatalf("GET %s: %v in %s", path, err, body)
	}
}

// leader returns the leader, as the first peer reports it, and a follower.
func (f *fleet) leader(b *testing.B) (leader, follower *peertest.Peer) {
	b.Helper()
	i := f.peers[0].AwaitLeader(b, f.peers)

	return f.peers[i], f.peers[(i+1)%len(f.peers)]
}

// leaderAt returns the name of the leader that a peer follows, or "".
func leaderAt(ctx context.Context, p *peertest.Peer) string {
	var reply struct{ Data struct{ Leader string } }
	if _, body, err := p.Try(ctx, http.MethodGet, "/api/v1/status/leader", nil); err != nil || json.Unmarshal(body, &reply) != nil {
		return ""
	}
	return reply.Data.Leader
}

// publish publishes a new stream at a peer for a moment.
func (f *fleet) publish(p *peertest.Peer) error {
	ctx, cancel := context.WithTimeout(context.Background(), placeTimeout)
	defer cancel()
	c, err := mediatest.Dial(ctx, mediatest.Target{Addr: p.RTMP, App: "live", From: f.from})
	if err != nil {
		return err
	}
	defer c.Close()
	f.next++
	return c.Publish(fmt.Sprintf("s%06d", f.next))
}

// outage injects a fault at the leader, publishes at a follower for the given time, and
// returns the longest wait. A wait includes refused attempts.
func (f *fleet) outage(b *testing.B, fault func(leader *peertest.Peer), within time.Duration) time.Duration {
	b.Helper()
	leader, follower := f.leader(b)
	began := time.Now()
	fault(leader)
	longest := time.Duration(0)
	asked := began
	for asked.Sub(began) < within {
		if err := f.publish(follower); err != nil {
			b.Logf("publish %v after the fault: %v", time.Since(began), err)
			if time.Since(began) > time.Minute {
				b.Fatal("no placement for a minute")
			}
			continue
		}
		longest = max(longest, time.Since(asked))
		asked = time.Now()
	}
	return longest
}

// restart starts a stopped peer with the same ports and data.
func (f *fleet) restart(b *testing.B, ended *peertest.Peer) {
	b.Helper()
	for i, p := range f.peers {
		if p == ended {
			f.peers[i] = f.Start(b, peertest.Options{Node: p.Node, Ports: p.Ports, DataDir: p.DataDir})
		}
	}
	f.settle(b)
}

// coarseCPUTime returns the processor time that a process has used.
func coarseCPUTime(b *testing.B, pid int) time.Duration {
	b.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		b.Fatal(err)
	}
	// The name of the program may have spaces; utime and stime are fields 14 and
	// 15, and state, after the name, is field 3.
	_, rest, _ := strings.Cut(string(text), ") ")
	fields := strings.Fields(rest)
	const ticks = 100 // a second: USER_HZ, on every Linux that Go runs on
	sum := 0
	for _, field := range fields[11:13] {
		n, err := strconv.Atoi(field)
		if err != nil {
			b.Fatal(err)
		}
		sum += n
	}
	return time.Duration(sum) * time.Second / ticks
}
