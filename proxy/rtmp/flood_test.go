package rtmp_test

import (
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

// Each flood is disconnected with one log line.
func TestFloodingClientsAreEnded(t *testing.T) {
	const deadline = "read command: " // nothing else ends it
	event := func(kind byte) func(*session) { return func(s *session) { s.event(kind, 0) } }
	tests := make(map[string]func(*testing.T))
	for name, test := range map[string]struct {
		begin  func(*session) // sent once, before the flood
		repeat func(*session)
		reads  bool
		log    string
	}{
		"commands": {
			begin:  func(s *session) { s.command(3, 0, "connect", 1.0, connectObject()) },
			repeat: func(s *session) { s.command(3, 0, "_checkbw", 0.0, nil) },
			reads:  true, log: "too many commands",
		},
		"long commands": {
			begin:  func(s *session) { s.command(3, 0, "connect", 1.0, connectObject()) },
			repeat: func(s *session) { s.command(3, 0, "custom", 0.0, nil, strings.Repeat("x", 30_000)) },
			reads:  true, log: "are too long",
		},
		"tiny messages":               {repeat: func(s *session) { s.media(0, 0, 4, rtmpwire.TypeAudio, nil) }, log: "too many commands"},
		"chunk sizes":                 {repeat: func(s *session) { s.SetChunkSize(128) }, log: deadline},
		"pings":                       {repeat: event(rtmpwire.EventPing), reads: true, log: deadline},
		"pings without reading pongs": {repeat: event(rtmpwire.EventPing), log: deadline},
		"starts of other streams": {
			begin:  func(s *session) { s.begin(nil) },
			repeat: func(s *session) { s.command(3, 1, "publish", 0.0, nil, "other") },
			reads:  true, log: "too many starts",
		},
		"streams": {
			begin:  func(s *session) { s.begin(nil) },
			repeat: func(s *session) { s.command(3, 0, "createStream", 9.0, nil) },
			reads:  true, log: "too many streams",
		},
	} {
		p := startPeer(t, func(c *rtmp.Config) {
			if test.log == deadline {
				c.SetupTimeout = waittest.Short // whichever is over first
				c.WriteTimeout = waittest.Short
			}
		}, record(t, nil).origin())
		tests[name] = func(t *testing.T) {
			t.Helper()
			conn := p.dialTCP(t)
			if err := clientHandshake(conn); err != nil {
				t.Fatal(err)
			}
			s := newSession()
			flood := newSession()
			if test.begin != nil {
				test.begin(s)
			}
			for flood.Len() < 64<<10 {
				test.repeat(flood)
			}
			var reading sync.WaitGroup
			if test.reads {
				reading.Go(func() { awaitEnd(t, conn) })
			}
			_, err := conn.Write(s.Bytes())
			for err == nil {
				_, err = conn.Write(flood.Bytes())
			}
			if isTimeout(err) {
				t.Errorf("still connected after %s", testTimeout)
			}
			_ = conn.Close()
			reading.Wait()
			p.awaitNoSessions(t)
			waittest.Eventually(t, "log line", func() bool { return p.Log.String() != "" })
			if log := p.Log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, test.log) {
				t.Errorf("log is\n%swant one line with %q", log, test.log)
			}
		}
	}
	runWithoutLeaks(t, tests)
}

func TestBadConnectionsDoNotBlockAGoodClient(t *testing.T) {
	const connections = 500
	p := start(t, origintest.Script{}, func(c *rtmp.Config) { c.StepTimeout = time.Hour }) // no bad one makes room
	baseline := proxytest.Measure(t)
	kinds := [][]byte{nil, []byte("GET / HTTP/1.1\r\n\r\n"), {3}, append([]byte{3}, make([]byte, 1536)...)}
	conns := make([]net.Conn, connections)
	for i := range conns {
		conns[i] = p.dialTCP(t)
		_, _ = conns[i].Write(kinds[i%len(kinds)])
	}
	c := p.dial(t)
	if err := c.Publish("s"); err != nil {
		t.Fatalf("publish meanwhile: %v", err)
	}
	c.Close()
	for _, conn := range conns {
		_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // always TCP
		awaitEnd(t, conn)
	}
	p.awaitNoSessions(t)
	// The log has a line for each of the first 100, and for some of the others.
	if refused := strings.Count(p.Log.String(), "client refused"); refused < 100 {
		t.Errorf("%d lines say that a client was refused; want 100 at least", refused)
	}
	baseline.Require(t)
}

func TestManySessionsDoNotLeak(t *testing.T) {
	origin := origintest.Start(t, origintest.Config{})
	p := startPeer(t, nil, routertest.StaticOrigin("o", origin.RTMP(), ""))
	baseline := proxytest.Measure(t)
	for round := range 2 {
		var running sync.WaitGroup
		for i := range 100 {
			running.Go(func() {
				c, err := mediatest.Dial(t.Context(), mediatest.Target{Addr: p.addr, TCURL: "rtmp://h/live"})
				if err != nil {
					t.Error(err)
					return
				}
				defer c.Close()
				name := string(rune('a'+i%26)) + strings.Repeat("x", i/26)
				if i%2 == round {
					err = c.Publish(name)
				} else {
					err = c.Play(name)
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		running.Wait()
		p.awaitNoSessions(t)
	}
	baseline.Require(t)
}
