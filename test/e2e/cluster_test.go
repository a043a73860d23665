package e2e

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// fleet is peers of one cluster, each the real binary.
type fleet struct {
	peertest.Cluster

	peers []*peertest.Peer
}

// startFleet runs n equal peers that found their cluster together.
func startFleet(t *testing.T, n int, flags ...string) *fleet {
	t.Helper()
	return startFleetOf(t, n, peertest.Cluster{Flags: flags})
}

// startFleetOf runs n equal peers on this machine.
func startFleetOf(t *testing.T, n int, c peertest.Cluster) *fleet {
	t.Helper()

	c.Flags = append([]string{peertest.Patient()}, c.Flags...)
	f := &fleet{Cluster: c}
	f.peers = f.Found(t, make([]peertest.Options, n))

	if c.Redis == "" {
		waittest.Eventually(t, "the cluster has a name", func() bool { return clusterOf(t, f.peers[0]) != "-" })
	}

	return f
}

// startAgain starts a stopped peer with its old ports and data.
func (f *fleet) startAgain(t *testing.T, i int) {
	t.Helper()
	f.startAgainUnready(t, i)
	f.peers[i].AwaitReady(t)
}

func (f *fleet) startAgainUnready(t *testing.T, i int) {
	t.Helper()
	old := f.peers[i]
	o := peertest.Options{Node: old.Node, Ports: old.Ports, DataDir: old.DataDir, Host: old.Host, NotReady: true}
	if o.Host != nil {
		o.Ports = nil // it may have moved
	}
	f.peers[i] = f.Start(t, o)
}

// stop ends all peers as an operator does.
func (f *fleet) stop(t *testing.T) {
	t.Helper()
	for _, p := range f.peers {
		p.Signal(t, syscall.SIGTERM)
	}
	for _, p := range f.peers {
		requireEnd(t, p)
	}
}

// requireEnd checks that a stopping peer exits with code 0.
func requireEnd(t *testing.T, p *peertest.Peer) {
	t.Helper()
	if code := p.Code(t, 40*time.Second); code != 0 {
		t.Errorf("%s ended with %d; want 0", p.Node, code)
	}
}

// startAllAgain starts all peers at once after they have ended.
func (f *fleet) startAllAgain(t *testing.T) {
	t.Helper()
	for i := range f.peers {
		f.startAgainUnready(t, i)
	}
	for _, p := range f.peers {
		p.AwaitReady(t)
	}
	f.awaitMembers(t, len(f.peers))
}

func membersAt(t *testing.T, p *peertest.Peer) map[string]peertest.MemberState {
	t.Helper()
	members, err := p.Members(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return members
}

func (f *fleet) awaitMembers(t *testing.T, n int) {
	t.Helper()
	peertest.AwaitMembers(t, f.peers, n)
}

// leader returns the index of the peer that leads, as peer by sees it.
func (f *fleet) leader(t *testing.T, by int) int {
	t.Helper()
	return f.peers[by].AwaitLeader(t, f.peers)
}

// register starts origins that each send heartbeats to one peer.
func register(t *testing.T, f *fleet, ids ...string) []*origintest.Origin {
	t.Helper()
	var origins []*origintest.Origin
	for i, id := range ids {
		origins = append(origins, origintest.Start(t, origintest.Config{
			Server: id, Register: f.peers[i%len(f.peers)].Register(), Interval: time.Second,
		}))
	}
	for _, p := range f.peers {
		p.AwaitOrigins(t, len(ids))
	}
	return origins
}

// Once a publish is accepted, a consistent read at another peer sees it.
func TestConsistentReadSeesAcceptedPublish(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	register(t, f, "o1", "o2")
	for i := range 60 {
		name := fmt.Sprintf("n%d", i)
		c, err := mediatest.Dial(t.Context(), live(f.peers[i%3].RTMP))
		if err != nil {
			t.Fatal(err)
		}
		err = c.Publish(name)
		if err != nil {
			t.Fatalf("publish %s: %v", name, err)
		}
		other := f.peers[(i+1)%3]
		status, body := other.Call(t, http.MethodGet, "/api/v1/placements/__defaultVhost__/live/"+name+"?consistent", nil)
		if status != http.StatusOK {
			t.Errorf("%s at %s = %d %s; want 200", name, other.Node, status, body)
		}
		c.Close()
	}
}

// viewer plays a pattern and counts what is missing.
type viewer struct {
	mu           sync.Mutex
	frames, lost uint32        // guarded by mu
	longest      time.Duration // guarded by mu; between two frames
	cuts         int           // guarded by mu; unexpected disconnects
	err          error         // guarded by mu; why it ended last
}

// run plays once. Frames before the first received one do not count as lost.
func (v *viewer) run(ctx context.Context, of mediatest.Target, name string) {
	c, err := mediatest.Dial(ctx, of)
	if err == nil {
		defer c.Close()
		defer context.AfterFunc(ctx, c.Close)()
		err = c.Play(name)
	}
	var last uint32
	var at time.Time // of the last frame; zero: none yet
	for err == nil {
		var number uint32
		_, number, err = c.NextFrame()
		if err != nil {
			break
		}
		v.mu.Lock()
		if !at.IsZero() {
			v.lost += number - last - 1
			v.longest = max(v.longest, time.Since(at))
		}
		v.frames++
		v.mu.Unlock()
		last = number
		at = time.Now()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if ctx.Err() == nil {
		v.cuts++
		v.err = err
	}
}

func (v *viewer) seen() (frames, lost uint32, longest time.Duration, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.frames, v.lost, v.longest, v.err
}

// startViewers plays n streams of encoders until the test ends.
func startViewers(t *testing.T, of mediatest.Target, prefix string, n int) []*viewer {
	t.Helper()
	return startViewing(t, prefix, n, func(ctx context.Context, v *viewer, name string) { v.run(ctx, of, name) })
}

// startReturningViewers is like startViewers, but the viewers reconnect.
func startReturningViewers(t *testing.T, of mediatest.Target, prefix string, n int) []*viewer {
	t.Helper()
	return startViewing(t, prefix, n, func(ctx context.Context, v *viewer, name string) {
		for ctx.Err() == nil {
			v.run(ctx, of, name)
			select {
			case <-ctx.Done():
			case <-time.After(reconnectAfter):
			}
		}
	})
}

func startViewing(t *testing.T, prefix string, n int, run func(ctx context.Context, v *viewer, name string)) []*viewer {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	t.Cleanup(func() { cancel(); running.Wait() })
	viewers := make([]*viewer, n)
	for i := range viewers {
		viewers[i] = &viewer{}
		running.Go(func() { run(ctx, viewers[i], fmt.Sprintf("%s%03d", prefix, i)) })
	}
	return viewers
}

// requireNoLoss checks that each viewer receives more frames and has lost none.
func requireNoLoss(t *testing.T, viewers []*viewer, more uint32) {
	t.Helper()
	starts := make([]uint32, len(viewers))
	for i, v := range viewers {
		starts[i], _, _, _ = v.seen()
	}
	for i, v := range viewers {
		waittest.Within(t, 30*time.Second, fmt.Sprintf("viewer %d continues", i), func() bool {
			frames, _, _, err := v.seen()
			return err != nil || frames >= starts[i]+more
		})
		frames, lost, longest, err := v.seen()
		if err != nil || lost > 0 {
			t.Errorf("viewer %d: %d frames, %d lost, longest gap %v, ended: %v; want none lost", i, frames, lost, longest, err)
		}
	}
}

func TestLeaderIsKilledWhileStreamsFlow(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	register(t, f, "o1", "o2")
	doomed := f.leader(t, 0)
	a := f.peers[(doomed+1)%3]
	b := f.peers[(doomed+2)%3]
	encoders := startEncoders(t, live(a.RTMP), "s", 20)
	for _, e := range encoders {
		waittest.Within(t, 30*time.Second, e.name+" is published", e.publishing)
	}
	viewers := append(startViewers(t, live(b.RTMP), "s", 20), startViewers(t, live(a.RTMP), "s", 20)...)
	requireNoLoss(t, viewers, 20)

	f.peers[doomed].Kill()
	killed := time.Now()
	startEncoders(t, live(b.RTMP), "late", 5)
	waittest.Within(t, 30*time.Second, "new streams are placed", func() bool {
		n := 0
		for name, p := range b.Placements(t) {
			if strings.HasPrefix(name, "live/late") && p.Publishing {
				n++
			}
		}
		return n == 5
	})
	t.Logf("new streams placed %v after the leader was killed", time.Since(killed).Round(time.Millisecond))
	requireNoLoss(t, viewers, 40)
	for _, e := range encoders {
		if _, cuts := e.measured(); cuts > 0 {
			t.Errorf("%s was cut off; want it to go on", e.name)
		}
	}

	f.startAgain(t, doomed)
	f.awaitMembers(t, 3)
	waittest.Within(t, 30*time.Second, "the killed peer catches up", func() bool {
		return len(f.peers[doomed].Placements(t)) == len(b.Placements(t))
	})
}

func TestWholeClusterStopsAndComesBack(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3)
	register(t, f, "o1", "o2", "o3")
	encoders := startEncoders(t, live(f.peers[0].RTMP), "s", 10)
	for _, e := range encoders {
		waittest.Within(t, 30*time.Second, e.name+" is published", e.publishing)
	}
	if _, errs, code := f.peers[1].CLI(t, "origin", "weight", "o1", "7"); code != 0 {
		t.Fatalf("origin weight = %d %s", code, errs)
	}
	before := clusterOf(t, f.peers[2])
	f.stop(t)
	f.startAllAgain(t)
	if after := clusterOf(t, f.peers[0]); after != before {
		t.Errorf("cluster = %s; want the same, %s", after, before)
	}
	waittest.Within(t, 30*time.Second, "the weight is known again", func() bool {
		return f.peers[2].Origins(t)["o1"].Weight == 7
	})
	for _, e := range encoders {
		waittest.Within(t, 60*time.Second, e.name+" is published again", e.publishing)
	}
}

// clusterOf returns the UUID of a peer's cluster, by its snapshot.
func clusterOf(t *testing.T, p *peertest.Peer) string {
	t.Helper()
	file := t.TempDir() + "/snapshot"
	if _, errs, code := p.CLI(t, "snapshot", "save", file); code != 0 {
		t.Fatalf("snapshot save = %d %s", code, errs)
	}
	out, errs, code := p.CLI(t, "snapshot", "inspect", file)
	if code != 0 {
		t.Fatalf("snapshot inspect = %d %s", code, errs)
	}
	id, _, _ := strings.Cut(strings.TrimPrefix(out, "cluster "), "\n")
	return strings.TrimSpace(id)
}

func TestMinorityServesWhatItKnowsAndRefusesTheRest(t *testing.T) {
	t.Parallel()
	f := startFleet(t, 3, "-place-timeout", "1s", "-ready-grace", "1s")
	register(t, f, "o1")
	encoder := startEncoders(t, live(f.peers[0].RTMP), "s", 1)[0]
	waittest.Within(t, 30*time.Second, "published", encoder.publishing)
	waittest.Within(t, 30*time.Second, "known everywhere", func() bool { return len(f.peers[0].Placements(t)) == 1 })
	viewers := startViewers(t, live(f.peers[0].RTMP), "s", 1)
	requireNoLoss(t, viewers, 10)
	f.peers[1].Kill()
	f.peers[2].Kill()
	requireNoLoss(t, viewers, 40)
	if _, errs, code := f.peers[0].CLI(t, "placement", "get", "live/s000"); code != 0 {
		t.Errorf("placement get = %d %s; want what this peer knows", code, errs)
	}
	if _, errs, code := f.peers[0].CLI(t, "placement", "get", "-consistent", "live/s000"); code != 1 || !strings.Contains(errs, "undecided") {
		t.Errorf("placement get -consistent = %d %s; want a refusal without a majority", code, errs)
	}
	requireNoLoss(t, startViewers(t, live(f.peers[0].RTMP), "s", 1), 10) // a new viewer
	awaitOK(t, "http://"+f.peers[0].HTTP+"/live/s000.m3u8")
	requireRefusals(t, f.peers[0], &net.Dialer{})
	f.startAgain(t, 1)
	waittest.Within(t, 30*time.Second, "a majority places again", func() bool {
		return publishOnce(t, live(f.peers[0].RTMP), "again") == nil
	})
	requireNoLoss(t, viewers, 10)
}

// requireRefusals checks that a peer without a majority refuses new streams and reports it in
// /readyz.
func requireRefusals(t *testing.T, p *peertest.Peer, from mediatest.Dialer) {
	t.Helper()
	target := live(p.RTMP)
	target.From = from
	var status *mediatest.StatusError
	if err := publishOnce(t, target, "new"); !errors.As(err, &status) || status.Code != "NetStream.Publish.Rejected" {
		t.Errorf("publish of a new stream = %v; want NetStream.Publish.Rejected", err)
	}
	player, err := mediatest.Dial(t.Context(), target)
	if err != nil {
		t.Fatal(err)
	}
	defer player.Close()
	err = player.Play("other")
	if !errors.As(err, &status) || status.Code != "NetStream.Play.Failed" {
		t.Errorf("play of a new stream = %v; want NetStream.Play.Failed", err)
	}
	client := http.Client{Transport: &http.Transport{DialContext: from.DialContext, DisableKeepAlives: true}}
	for _, name := range []string{"other.flv", "other.m3u8"} {
		response, err := client.Get("http://" + p.HTTP + "/live/" + name)
		if err != nil {
			t.Fatal(err)
		}
		_, _ = io.Copy(io.Discard, response.Body)
		_ = response.Body.Close()
		if response.StatusCode != http.StatusServiceUnavailable || response.Header.Get("Retry-After") == "" {
			t.Errorf("play of a new stream, %s = %s, Retry-After %q; want 503 with it", name, response.Status, response.Header.Get("Retry-After"))
		}
	}
	waittest.Eventually(t, "/readyz says so", func() bool {
		status, _ := p.Call(t, http.MethodGet, "/readyz", nil)
		return status == http.StatusServiceUnavailable
	})
}

// publishOnce publishes a stream for a moment.
func publishOnce(t *testing.T, to mediatest.Target, name string) error {
	t.Helper()
	c, err := mediatest.Dial(t.Context(), to)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Publish(name)
}
