//go:build full && linux

package e2e

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/redistest"
	"srsx/test/kit/rtctest"
	"srsx/test/kit/srttest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

func TestRestartRefusesAndCutsNoClient(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{})
	for _, id := range []string{"o1", "o2"} {
		origintest.Start(t, origintest.Config{Server: id, Register: p.Register(), Interval: time.Second})
	}
	p.AwaitOrigins(t, 2)
	descriptors := p.descriptors(t)
	var pids []int
	t.Run("while streams flow", func(t *testing.T) {
		encoders, old := p.startFlows(t, "s", 20)
		before := p.Placements(t)
		callers := p.call(t, "new")
		callers.awaitMore(t)
		pids = append(pids, p.restart(t))
		callers.awaitMore(t)
		fresh := startViewers(t, live(p.RTMP), "s", 20)
		requireNoLoss(t, fresh, 10)
		pids = append(pids, p.restart(t)) // while the first still has its sessions
		callers.awaitMore(t)
		callers.requireServed(t)
		for i := range encoders {
			name := fmt.Sprintf("live/s%03d", i)
			if now, was := p.Placements(t)[name], before[name]; now.Origin != was.Origin || now.Epoch != was.Epoch || !now.Publishing || now.Sessions != 3 {
				t.Errorf("%s is %+v; want 3 sessions where it was: %+v", name, now, was)
			}
		}
		requireNoLoss(t, append(old, fresh...), 20)
		requireUncut(t, encoders)
		for _, pid := range pids {
			if !runs(pid) {
				t.Errorf("process %d has ended, though it had sessions", pid)
			}
		}
	})
	requireGone(t, pids...)
	waittest.Within(t, 90*time.Second, "no descriptor is left over", func() bool {
		now := p.descriptors(t)
		t.Logf("%d descriptors; %d before", now, descriptors)
		return now <= descriptors+2
	})
	_, after := p.startFlows(t, "after", 2)
	requireNoLoss(t, after, 10)
}

func TestRestartKeepsFurtherAndSharedPorts(t *testing.T) {
	t.Parallel()

	first, shared := "127.0.0.1:"+peertest.FreePort(t), "127.0.0.1:"+peertest.FreePort(t)
	p := install(t, peertest.Options{Flags: []string{"-http", first + "," + shared, "-api", shared, "-api-needs-login=false"}})

	for range 2 {
		requireGone(t, p.restart(t))
		for _, target := range []string{first + "/", shared + "/", shared + "/api/v1/streams/"} {
			awaitOK(t, "http://"+target)
		}
	}
}

// One of the two processes answers every change and registration during a restart.
func TestRestartsRefuseNoChange(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := install(t, peertest.Options{})
	o := origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register()})
	p.AwaitOrigins(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	var changing sync.WaitGroup
	defer changing.Wait()
	defer cancel()
	whole := context.WithoutCancel(ctx) // a call that has begun is answered
	for range 4 {
		changing.Go(func() {
			for ctx.Err() == nil && !t.Failed() {
				status, answer, err := p.Try(whole, http.MethodPut, "/api/v1/origins/o1/weight", map[string]int{"weight": 7})
				if err != nil || status != http.StatusOK {
					t.Errorf("weight = %d %s, %v; want it changed", status, answer, err)
				}
				if err := o.Beat(whole); err != nil {
					t.Errorf("heartbeat: %v", err)
				}
			}
		})
	}
	for range 5 {
		p.restart(t)
	}
}

// A new binary that is invalid or hangs leaves the old process serving.
func TestABinaryThatDoesNotStartChangesNothing(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	encoders, seen := p.startFlows(t, "s", 3)
	callers := p.call(t, "new")
	for n, bad := range []struct {
		program string
		within  time.Duration
	}{{"exit 3", 15 * time.Second}, {"exec sleep 1000", time.Minute}} {
		p.replace(t, p.script(t, bad.program))
		if err := syscall.Kill(p.pid, syscall.SIGUSR2); err != nil {
			t.Fatal(err)
		}
		waittest.Within(t, bad.within, bad.program+" is given up", func() bool {
			return strings.Count(p.log(t), "not restarted, this process goes on") == n+1
		})
	}
	callers.requireServed(t)
	requireNoLoss(t, seen, 10)
	requireUncut(t, encoders)
	if now := p.serving(t); now != p.pid {
		t.Errorf("process %d serves; want %d, as before", now, p.pid)
	}
	p.replace(t, peertest.Binary())
	p.restart(t)
	requireNoLoss(t, seen, 10)
	requireUncut(t, encoders)
}

// Viewers from before the restart keep sharing one pull in the old process.
func TestViewersOfAnEdgeGoOn(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{Flags: []string{"-role", "both"}})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	encoders, seen := p.startFlows(t, "s", 3)
	seen = append(seen, startViewers(t, live(p.RTMP), "s", 3)...)
	requireNoLoss(t, seen, 10)
	p.restart(t)
	requireNoLoss(t, append(seen, startViewers(t, live(p.RTMP), "s", 3)...), 20)
	requireUncut(t, encoders)
}

// An FLV viewer stays connected to the old process. An HLS viewer reaches the new process with
// links from the old one's playlists.
func TestPlayersOverHTTPGoOnThroughARestart(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	publishPattern(t, p.RTMP, "cam")
	next := watchFLV(t, p.Peer, "cam")
	var tags atomic.Int64
	go func() { // until the connection ends
		for _, err := next(); err == nil; _, err = next() {
			tags.Add(1)
		}
	}()
	master := "http://" + p.HTTP + "/live/cam.m3u8"
	awaitOK(t, master)
	playlist := lastOf(t, master)
	segment := lastOf(t, playlist)
	former := p.restart(t)
	before := tags.Load()
	waittest.Within(t, 30*time.Second, "more of the FLV", func() bool { return tags.Load() > before+100 })
	for _, link := range []string{segment, lastOf(t, playlist), lastOf(t, lastOf(t, master))} {
		if len(get(t, link)) == 0 { // which fails the test unless it is answered
			t.Errorf("%s is empty", link)
		}
	}
	if !runs(former) {
		t.Error("the former process has ended, though it has a viewer")
	}
}

func TestKeptSegmentsOutliveARestart(t *testing.T) {
	t.Parallel()

	p := install(t, peertest.Options{})
	first := origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	publishPattern(t, p.RTMP, "cam")
	origintest.Start(t, origintest.Config{Server: "o2", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 2)

	master := "http://" + p.HTTP + "/live/cam.m3u8"
	awaitOK(t, master)
	segment := lastOf(t, lastOf(t, master))
	want := string(get(t, segment))

	first.Kill()
	awaitOK(t, master)
	p.restart(t)

	if string(get(t, segment)) != want {
		t.Error("the new process sends another segment")
	}
}

// lastOf returns the URL of a playlist's last entry.
func lastOf(t *testing.T, playlist string) string {
	t.Helper()
	at, err := url.Parse(playlist)
	if err == nil {
		at, err = at.Parse(lastSegment(get(t, playlist)))
	}
	if err != nil {
		t.Fatal(err)
	}
	return at.String()
}

func TestUDPFlowsGoOnThroughRestarts(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := install(t, peertest.Options{Config: srtOrigins(srttest.StartOrigin(t, srttest.OriginConfig{}))})
	rtctest.Start(t, rtctest.Config{Register: p.Register()})
	p.AwaitOrigins(t, 2)
	var pids []int
	t.Run("while datagrams flow", func(t *testing.T) {
		flows := startUDPFlows(t, p.Peer, p.Peer)
		for range 2 {
			pids = append(pids, p.restart(t))
			flows.requireNoLoss(t)
			late, err := srttest.Call(p.SRT, srttest.Publish(fmt.Sprintf("live/late%d", p.pid)), "")
			if err != nil {
				t.Errorf("a new stream of SRT after a restart: %v", err)
				continue
			}
			requireAllFlowing(t, startWebRTCFlows(t, p.Peer, p.Peer, fmt.Sprintf("late%d-", p.pid), 1), 20)
			_ = late.Close()
		}
		flows.requireNoLoss(t)
	})
	requireGone(t, pids...)
}

func TestAClusterIsUpgradedPeerByPeer(t *testing.T) {
	t.Parallel()
	var peers []*installed
	f := startFleetOf(t, 3, peertest.Cluster{Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}, Launch: func(o peertest.Options) *peertest.Peer {
		peers = append(peers, install(t, o))
		return peers[len(peers)-1].Peer
	}})
	register(t, f, "o1", "o2")
	var pids []int
	t.Run("while streams flow", func(t *testing.T) {
		var encoders []*encoder
		var seen []*viewer
		var calling []*callers
		for i, p := range peers {
			own, watched := p.startFlows(t, p.Node+"-", 7)
			encoders = append(encoders, own...)
			seen = append(seen, watched...)
			seen = append(seen, startViewers(t, live(peers[(i+1)%3].RTMP), p.Node+"-", 7)...)
			calling = append(calling, p.call(t, p.Node+"-new"))
		}
		requireNoLoss(t, seen, 10)
		before := peers[0].Placements(t)
		for i, p := range peers {
			led := f.leader(t, i) == i
			pids = append(pids, p.restart(t))
			if led && !strings.Contains(p.log(t), `"leadership handed over"`) {
				t.Errorf("%s did not transfer leadership before the handover", p.Node)
			}
			p.AwaitReady(t)
			f.awaitMembers(t, 3)
			requireNoLoss(t, seen, 10)
		}
		for _, c := range calling {
			c.awaitMore(t)
			c.requireServed(t)
		}
		requireUncut(t, encoders)
		for _, e := range encoders {
			name := "live/" + e.name
			if now, was := peers[2].Placements(t)[name], before[name]; now.Origin != was.Origin || now.Epoch != was.Epoch || !now.Publishing {
				t.Errorf("%s is %+v; want it where it was: %+v", name, now, was)
			}
		}
		// An operator can stop an old process without waiting for its last session.
		if err := syscall.Kill(pids[0], syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		requireGone(t, pids[0])
		requireUncut(t, encoders[7:])
	})
	requireGone(t, pids...)
	waittest.Within(t, 60*time.Second, "nothing is held any more", func() bool { return len(peers[0].Placements(t)) == 0 })
}

// connected is a connection that was made before it is used.
type connected struct{ net.Conn }

func (c connected) DialContext(context.Context, string, string) (net.Conn, error) { return c.Conn, nil }

// A client that has connected but sent nothing is still served, also on a port that detects TLS.
func TestConnectedClientsAreServed(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "cert.pem")
	tlstest.NewCA(t).Issue(t, file, "127.0.0.1")
	for name, flags := range map[string][]string{"plain": nil, "plain or encrypted": {"-cert", file}} {
		p := install(t, peertest.Options{Flags: flags})
		origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
		p.AwaitOrigins(t, 1)
		var waiting []mediatest.Target
		for range 5 {
			conn, err := (&net.Dialer{}).DialContext(t.Context(), "tcp", p.RTMP)
			if err != nil {
				t.Fatal(err)
			}
			waiting = append(waiting, mediatest.Target{Addr: p.RTMP, App: "live", From: connected{conn}})
		}
		waittest.Within(t, 10*time.Second, "they are accepted", func() bool { return p.Metric(t, "srsx_connections", "rtmp") == 5 })
		former := p.restart(t)

		var clients sync.WaitGroup // at once, because the time for a handshake has run since they connected
		for i, target := range waiting {
			clients.Go(func() {
				client, err := mediatest.Dial(t.Context(), target)
				if err == nil {
					t.Cleanup(client.Close)
					err = client.Publish(fmt.Sprintf("late%d", i))
				}
				if err != nil {
					t.Errorf("%s: client %d, connected before the restart: %v", name, i, err)
				}
			})
		}
		clients.Wait()

		waittest.Within(t, 10*time.Second, "the new process knows them", func() bool {
			placed := p.Placements(t)
			return placed["live/late0"].Publishing && placed["live/late4"].Sessions == 1
		})
		if !runs(former) {
			t.Errorf("%s: the former process has ended, though it had clients", name)
		}
	}
}

func TestSIGTERMAfterARestartEndsBothProcesses(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{Env: []string{"PROXY_GRACE_QUIT_TIMEOUT=1s"}})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	p.startFlows(t, "s", 3)
	former := p.restart(t)
	if err := syscall.Kill(p.pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	requireGone(t, p.pid, former)
	if log := p.log(t); strings.Contains(log, "panic") || !strings.Contains(log, `"reason":"peer is shutting down"`) {
		t.Error("the clients of the former process were not told why they end")
	}
}

// After a crash the next process starts, even while an older one still has sessions.
func TestACrashAfterARestartHindersNothing(t *testing.T) {
	t.Parallel()
	p := install(t, peertest.Options{})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	encoders, seen := p.startFlows(t, "s", 3)
	former := p.restart(t)
	if err := syscall.Kill(p.pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	waittest.Within(t, 10*time.Second, "the former process knows", func() bool { return strings.Contains(p.log(t), "has ended: sessions over TCP go on") })
	next := peertest.Start(t, peertest.Options{Ports: p.Ports, DataDir: p.DataDir})
	next.AwaitOrigins(t, 1)
	requireNoLoss(t, seen, 20)
	requireUncut(t, encoders)
	if !runs(former) {
		t.Error("the former process has ended, though it had sessions")
	}
	requireNoLoss(t, startViewers(t, live(next.RTMP), "s", 3), 10)
}

// systemd follows the process that serves.
func TestSystemdIsNotifiedOfTheMainPID(t *testing.T) {
	t.Parallel()
	socket := filepath.Join(t.TempDir(), "notify")
	told, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer told.Close() //nolint:errcheck // nothing is lost
	hear := func() string {
		b := make([]byte, 100)
		if err := told.SetReadDeadline(time.Now().Add(30 * time.Second)); err != nil {
			t.Fatal(err)
		}
		n, err := told.Read(b)
		if err != nil {
			t.Fatal(err)
		}
		return string(b[:n])
	}
	p := install(t, peertest.Options{Env: []string{"NOTIFY_SOCKET=" + socket}})
	if got := hear(); got != "READY=1" {
		t.Errorf("systemd was told %q; want READY=1", got)
	}
	p.restart(t)
	if got, want := hear(), fmt.Sprintf("MAINPID=%d", p.pid); got != want {
		t.Errorf("systemd was told %q; want %s", got, want)
	}
}

func TestARedisFleetIsRestarted(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	p := install(t, peertest.Options{Flags: []string{"-lb", "redis", "-redis-url", "redis://" + server.Addr}})
	origintest.Start(t, origintest.Config{Server: "o1", Register: p.Register(), Interval: time.Second})
	p.AwaitOrigins(t, 1)
	encoders, seen := p.startFlows(t, "s", 3)
	before := p.Placements(t)["live/s000"]
	callers := p.call(t, "new")
	p.restart(t)
	callers.awaitMore(t)
	callers.requireServed(t)
	requireNoLoss(t, seen, 20)
	requireUncut(t, encoders)
	if now := p.Placements(t)["live/s000"]; now.Epoch != before.Epoch || now.Sessions != 2 || !now.Publishing {
		t.Errorf("placement is %+v; want that of before, %+v", now, before)
	}
}

// Only the new process checks the origins, so the old one must go by its view.
func TestHLSRequestOfTheOldProcessLeavesAHungOrigin(t *testing.T) {
	t.Parallel()

	p := install(t, peertest.Options{})
	origins := make(map[string]*origintest.Origin)
	for _, id := range []string{"o1", "o2"} {
		origins[id] = origintest.Start(t, origintest.Config{Server: id, Register: p.Register(), Interval: time.Second})
	}
	p.AwaitOrigins(t, 2)
	awaitPublishing(t, startEncoders(t, live(p.RTMP), "s", 1))

	master := &url.URL{Scheme: "http", Host: p.HTTP, Path: "/live/s000.m3u8"}
	awaitOK(t, master.String())
	playlists, _ := lines(t, master)
	get(t, playlists[0].String())

	origins[p.Placements(t)["live/s000"].Origin].Hang()
	answered := make(chan error, 1)
	go func() { answered <- admitted(t, playlists[0].String(), nil) }() // on the connection that is open
	p.restart(t)
	p.AwaitOrigins(t, 1)

	select {
	case err := <-answered:
		if err != nil {
			t.Errorf("playlist: %v", err)
		}
	case <-time.After(4 * time.Second):
		t.Error("the request still waits for an origin that is down")
	}
}
