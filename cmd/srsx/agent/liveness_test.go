package agent_test

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// port accepts, counts and closes connections.
type port struct {
	net.Listener
	accepted atomic.Int64
}

func openPort(t *testing.T, addr string) *port {
	t.Helper()
	ln, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	p := &port{Listener: ln}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			_ = conn.Close()
			p.accepted.Add(1)
		}
	}()
	t.Cleanup(func() { _ = ln.Close(); <-done })
	return p
}

func TestASilentOriginIsProbedBeforeItIsDown(t *testing.T) {
	t.Parallel()
	const ttl = waittest.Short // the origin is forgotten after 20 times that
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-ttl", ttl.String()}})
	events := p.Watch(t)
	media := openPort(t, "127.0.0.1:"+peertest.FreePort(t))
	if status, body := p.Local().Call(t, "POST", agenttest.RegisterPath, agenttest.Heartbeat("o1", "1", "127.0.0.1", media.Addr().String())); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, body)
	}
	waittest.Eventually(t, "probes of the silent origin", func() bool { return media.accepted.Load() >= 3 })
	if got := p.State(t, "o1"); got != "up" {
		t.Errorf("a silent origin that answers probes is %s", got)
	}
	_ = media.Close()
	waittest.Eventually(t, "the origin is down", func() bool { return p.State(t, "o1") == "down" })
	waittest.Eventually(t, "the event says why", events.Printed("origin-down", "o1", "silent for "+ttl.String(), "connection refused"))
	openPort(t, media.Addr().String())
	waittest.Eventually(t, "a probe brings it back", func() bool { return p.State(t, "o1") == "up" })
	waittest.Eventually(t, "the event says why", events.Printed("origin-up", "o1", "probe answered"))
}

func TestAHeartbeatBringsAnOriginBack(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-ttl", waittest.Short.String()}}) // it is forgotten after 20 times that
	o := p.StartOrigin(t, origintest.Config{Server: "o1"})
	o.Kill()
	waittest.Eventually(t, "the origin is down", func() bool { return p.State(t, "o1") == "down" })
	if out := p.MustRun(t, "placement", "explain", "live/one"); !strings.Contains(out, "down") {
		t.Errorf("explain does not say that the origin is down:\n%s", out)
	}
	o.Restart(t)
	waittest.Eventually(t, "the origin is back", func() bool { return p.State(t, "o1") == "up" })
	if got := p.Origins(t)["o1"].Service; got != o.Service() {
		t.Errorf("incarnation = %s; want the new one, %s", got, o.Service())
	}
}

// Origins that send no heartbeat: from the file and from the environment.
func TestStaticOriginsAreProbed(t *testing.T) {
	t.Parallel()
	file := origintest.Start(t, origintest.Config{})
	env := origintest.Start(t, origintest.Config{})
	_, rtmp, _ := strings.Cut(env.RTMP(), ":")
	_, web, _ := strings.Cut(env.HTTP(), ":")
	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{"-origin-ttl", "300ms"}, Config: "origins:\n" + staticOrigin(file, "file", ""),
		Env: map[string]string{
			"PROXY_DEFAULT_BACKEND_ENABLED": "on", "PROXY_DEFAULT_BACKEND_IP": "127.0.0.1",
			"PROXY_DEFAULT_BACKEND_RTMP": rtmp, "PROXY_DEFAULT_BACKEND_HTTP": web,
		},
	})
	for id, o := range map[string]*origintest.Origin{"file": file, "default-backend": env} {
		if got := p.Origins(t)[id]; got.State != "up" || !got.Static || got.Endpoints["rtmp"][0] != o.RTMP() || got.Endpoints["http"][0] != o.HTTP() {
			t.Fatalf("%s = %+v; want it up at %s", id, got, o.RTMP())
		}
	}
	for i := range 6 {
		p.Publish(t, fmt.Sprint("s", i))
	}
	if file.Streams() == 0 || env.Streams() == 0 {
		t.Errorf("streams: %d and %d; want some on both", file.Streams(), env.Streams())
	}
	file.Kill()
	waittest.Eventually(t, "the static origin is down", func() bool { return p.State(t, "file") == "down" })
	file.Restart(t)
	waittest.Eventually(t, "the static origin is back", func() bool { return p.State(t, "file") == "up" })
	if got := p.State(t, "default-backend"); got != "up" {
		t.Errorf("the other one is %s", got)
	}
}

// The ejection is immediate and local, and lasts until a probe succeeds.
func TestARefusedDialEjectsForNewStreams(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-origin-ttl", "1h"}})
	closed := "127.0.0.1:" + peertest.FreePort(t)
	o := origintest.Start(t, origintest.Config{Server: "o1"})
	// Its media port answers probes, its HTTP port refuses.
	beat := fmt.Sprintf(`{"ip":"127.0.0.1","server":"o1","service":"1","pid":"1","rtmp":[%q],"http":[%q],"api":[%q]}`, o.RTMP(), closed, o.API())
	if status, body := p.Local().Call(t, "POST", agenttest.RegisterPath, beat); status != http.StatusOK {
		t.Fatalf("register = %d %s", status, body)
	}
	two := origintest.Start(t, origintest.Config{Server: "o2", Register: "http://" + p.System + agenttest.RegisterPath})
	p.MustRun(t, "origin", "weight", "o1", "10000")
	waittest.Eventually(t, "the second origin", func() bool { return p.State(t, "o2") == "up" })
	if status := p.HTTPStatus(t, "/live/new.flv"); status != http.StatusNotFound {
		t.Errorf("a play that met the closed port = %d; want the other origin's 404", status)
	}
	if seen := len(two.Seen("http")); seen != 1 {
		t.Errorf("the other origin saw %d requests; want 1", seen)
	}
	if got := p.State(t, "o1"); got != "up" {
		t.Errorf("one peer's refused dial made the origin %s", got)
	}
	out := p.MustRun(t, "placement", "explain", "live/another", "-protocol", "http")
	if !strings.Contains(out, "not reached from this peer") {
		t.Errorf("explain does not say so:\n%s", out)
	}
	if got := p.Metric(t, "srsx_ejected_origins"); got != 1 {
		t.Errorf("srsx_ejected_origins = %v; want 1", got)
	}
	openPort(t, closed)
	waittest.Eventually(t, "the origin is readmitted", func() bool { return len(p.Logged("origin readmitted")) == 1 })
	out = p.MustRun(t, "placement", "explain", "live/another", "-protocol", "http")
	if strings.Contains(out, "not reached") {
		t.Errorf("explain still passes it over:\n%s", out)
	}
}

func TestANewIncarnationLosesTheOldPlacements(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{})
	events := p.Watch(t)
	o := p.StartOrigin(t, origintest.Config{Server: "o1"})
	encoder := p.Publish(t, "one")
	before := p.Placements(t)["__defaultVhost__/live/one"]
	o.Restart(t)
	waittest.Eventually(t, "the placement goes", events.Printed("released", "live/one", "origin restarted"))
	// The peer keeps the encoder's session if the origin is back in time. Otherwise the encoder reconnects.
	waittest.Eventually(t, "the stream has a new placement and reaches the origin", func() bool {
		select {
		case <-encoder.Done:
			again, err := p.TryPublish(t, "one")
			if err != nil {
				return false
			}
			encoder = again
		default:
		}
		after := p.Placements(t)["__defaultVhost__/live/one"]
		return after.Epoch > before.Epoch && after.Origin == "o1" && o.Publishing("live/one")
	})
}

// Other sessions rely on the placement, so one failure must not move it.
func TestARefusingOriginDoesNotMoveAPlacedStream(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, agenttest.Options{Flags: []string{"-place-timeout", "2s"}})
	origins := map[string]*origintest.Origin{
		"o1": p.StartOrigin(t, origintest.Config{Server: "o1"}), "o2": p.StartOrigin(t, origintest.Config{Server: "o2"}),
	}
	p.Publish(t, "one")
	origin := p.OriginOf(t, "live/one")
	// A reset at accept is not tested. It races with the probe's connect, so either result is
	// valid.
	for name, script := range map[string]origintest.Script{
		"resets at handshake": {DieAt: origintest.AtHandshake},
		"answers garbage":     {GarbageAt: origintest.AtHandshake},
		"refuses to play":     {RefusePlay: &origintest.Status{Code: "NetStream.Play.StreamNotFound", Description: "none"}},
	} {
		origins[origin].Behave(script)
		client, err := p.Connect(t, "")
		if err != nil {
			t.Fatal(err)
		}
		err = client.Play("one")
		if agenttest.RefusalCode(err) == "" {
			t.Errorf("%s: play = %v; want a refusal", name, err)
		}
		client.Close()
		if got := p.OriginOf(t, "live/one"); got != origin {
			t.Fatalf("%s: the stream is on %s; want it to stay on %s", name, got, origin)
		}
		if got := p.State(t, origin); got != "up" {
			t.Errorf("%s: the origin is %s; want up, as it answers probes", name, got)
		}
	}
	origins[origin].Behave(origintest.Script{})
	agenttest.RequireFrames(t, p.Play(t, "one"), "one")
}
