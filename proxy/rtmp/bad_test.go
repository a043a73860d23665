package rtmp_test

import (
	"bytes"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/proxy"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// shortSetupTimeouts shortens the timeouts of the command phase.
func shortSetupTimeouts(c *rtmp.Config) {
	c.StepTimeout = 2 * time.Second
	c.SetupTimeout = 4 * time.Second
}

// awaitEnd discards input until the other side closes the connection.
func awaitEnd(t *testing.T, conn net.Conn) {
	t.Helper()
	if _, err := io.Copy(io.Discard, conn); isTimeout(err) {
		t.Errorf("still connected after %s", testTimeout)
	}
	_ = conn.Close()
}

// badClients returns hostile or broken clients, each with its expected log text.
func badClients() map[string]struct {
	act func(*testing.T, net.Conn)
	log string
} {
	const connectFirst = "connect"
	raw := func(b []byte) func(*testing.T, net.Conn) {
		return func(_ *testing.T, conn net.Conn) { _, _ = conn.Write(b) }
	}
	// afterHandshake does the handshake, sends the commands up to first, and then b.
	afterHandshake := func(first string, b []byte) func(*testing.T, net.Conn) {
		s := newSession()
		switch first {
		case connectFirst:
			s.command(3, 0, "connect", 1.0, connectObject())
		case "publish":
			s.begin(nil)
		}
		s.Write(b)
		return func(t *testing.T, conn net.Conn) {
			t.Helper()
			if err := clientHandshake(conn); err != nil {
				t.Fatal(err)
			}
			_, _ = conn.Write(s.Bytes())
		}
	}
	commandOf := func(values []byte) []byte {
		s := newSession()
		s.Send(0, 0, mediatest.Message{CSID: 3, Type: rtmpwire.TypeCommand, Body: values})
		return s.Bytes()
	}
	connect := amf("connect", 1.0)
	deep := func(levels int) []byte {
		return commandOf(append(bytes.Clone(connect), bytes.Repeat([]byte{3, 0, 1, 'a'}, levels)...))
	}
	chunkSize := func(n uint32) []byte { s := newSession(); s.SetChunkSize(n); return s.Bytes() }
	announced := []byte{6, 0, 0, 0, 0xff, 0xff, 0xff, rtmpwire.TypeVideo, 1, 0, 0, 0, 0x17}
	return map[string]struct {
		act func(*testing.T, net.Conn)
		log string
	}{
		"silence":               {func(*testing.T, net.Conn) {}, "read first byte: "},
		"another protocol":      {raw(bytes.Repeat([]byte("GET / HTTP/1.1\r\n"), 1000)), "not RTMP"},
		"silence after C0":      {raw([]byte{3}), "read C1: "},
		"half C1":               {raw(append([]byte{3}, make([]byte, 700)...)), "read C1: "},
		"silence after C1":      {raw(append([]byte{3}, make([]byte, 1536)...)), "read C2: "},
		"half C2":               {raw(append([]byte{3}, make([]byte, 2*1536-100)...)), "read C2: "},
		"half F3":               {raw([]byte{0xf3, 0}), "read client address: "},
		"F3 that is too long":   {raw([]byte{0xf3, 4, 1, 1, 2, 3, 4, 5}), "longer than 1024 bytes"},
		"silence after C2":      {afterHandshake("", nil), "read command: "},
		"silence after connect": {afterHandshake(connectFirst, nil), "read command: "},
		"silence after createStream": {
			afterHandshake(connectFirst, commandOf(amf("createStream", 2.0, nil))), "read command: ",
		},
		"silence after publish": {afterHandshake("publish", nil), "publisher sends nothing"},
		"garbage after C2":      {afterHandshake("", bytes.Repeat([]byte{0xa5}, 5000)), "without a full header"},
		"garbage after publish": {afterHandshake("publish", bytes.Repeat([]byte{0xa5}, 5000)), "without a full header"},
		"half a message":        {afterHandshake("publish", announced), "publisher sends nothing"},
		"a command of 16 MB":    {afterHandshake(connectFirst, announced), "too large"},
		"a message within one": {
			afterHandshake("publish", append([]byte{4, 0, 0, 0, 0, 1, 0, 9, 1, 0, 0, 0}, append(make([]byte, 128), 4, 0, 0, 0)...)), "before the last one",
		},
		"AMF nested a million deep":    {afterHandshake("", deep(1_000_000)), "too large"},
		"AMF nested ten thousand deep": {afterHandshake("", deep(10_000)), "nested too deeply"},
		"a string of 4 GB":             {afterHandshake("", commandOf(append(bytes.Clone(connect), 12, 0xff, 0xff, 0xff, 0xff))), "cut short"},
		"no AMF":                       {afterHandshake("", commandOf([]byte{0xee, 1, 2})), "marker is not known"},
		"no command at all":            {afterHandshake("", commandOf(nil)), "cut short"},
		"chunks of 0 bytes":            {afterHandshake("", chunkSize(0)), "chunk size out of range: 0"},
		"chunks of 2^31 bytes":         {afterHandshake("publish", chunkSize(1<<31)), "chunk size out of range: 2147483648"},
		"publish before connect":       {afterHandshake("", commandOf(amf("publish", 1.0, nil, "s"))), "before connect"},
		"connect to nothing":           {afterHandshake("", commandOf(amf("connect", 1.0, nil))), "connect names no app"},
		"publish of nothing":           {afterHandshake(connectFirst, commandOf(amf("publish", 2.0, nil))), "not a stream name"},
		"play of nothing":              {afterHandshake(connectFirst, commandOf(amf("play", 2.0, nil, ""))), "not a stream name"},
		"play of a control byte":       {afterHandshake(connectFirst, commandOf(amf("play", 2.0, nil, "a\nb"))), "control byte"},
		"play of a path":               {afterHandshake(connectFirst, commandOf(amf("play", 2.0, nil, "../../etc/passwd"))), ". or .. segment"},
		"play of a long name":          {afterHandshake(connectFirst, commandOf(amf("play", 2.0, nil, strings.Repeat("x", 9000)))), "longer than"},
	}
}

// Each is disconnected with one log line and leaks nothing.
func TestBadClientsAreEnded(t *testing.T) {
	tests := make(map[string]func(*testing.T))
	var peers []*peer
	for name, bad := range badClients() {
		var p *peer
		if strings.HasPrefix(bad.log, "read ") { // only a deadline ends it
			p = start(t, origintest.Script{}, shortSetupTimeouts)
		} else {
			p = start(t, origintest.Script{}, func(c *rtmp.Config) { c.IdleTimeout = waittest.Short })
			peers = append(peers, p)
		}
		tests[name] = func(t *testing.T) {
			t.Helper()
			conn := p.dialTCP(t)
			bad.act(t, conn)
			awaitEnd(t, conn)
			p.awaitNoSessions(t)
			var lines []string
			waittest.Eventually(t, "log line", func() bool {
				lines = strings.Split(strings.TrimSpace(p.Log.String()), "\n")
				return lines[0] != ""
			})
			if len(lines) != 1 || !strings.Contains(lines[0], bad.log) {
				t.Errorf("log is\n%s\nwant one line with %q", strings.Join(lines, "\n"), bad.log)
			}
		}
	}
	runWithoutLeaks(t, tests)
	for _, p := range peers {
		p.publish(t, "good")() // still serves
	}
}

// The limit holds before and after publish.
func TestChunkStreamsAreBounded(t *testing.T) {
	t.Parallel()
	streams := newSession()
	session := newSession()
	for csid := uint32(3); csid <= 65599; csid++ {
		streams.Start(0, 0, mediatest.Message{CSID: csid, Type: rtmpwire.TypeVideo, StreamID: 1, Body: make([]byte, 129)})
	}
	session.begin(nil)
	for _, first := range [][]byte{nil, session.Bytes()} {
		p := startPeer(t, nil, record(t, nil).origin()) // this origin has no limit
		conn := p.dialTCP(t)
		if err := clientHandshake(conn); err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Write(slices.Concat(first, streams.Bytes())) // until it is ended
		awaitEnd(t, conn)
		waittest.Eventually(t, "the reason is in the log", func() bool {
			return strings.Contains(p.Log.String(), "too many chunk streams")
		})
	}
}

// trickle sends one byte every 10 ms.
func trickle(conn net.Conn, b []byte) {
	for i := range b {
		if _, err := conn.Write(b[i : i+1]); err != nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// A deadline is for a step, not for each byte of it.
func TestTricklingClientsAreEnded(t *testing.T) {
	connect := newSession()
	connect.command(3, 0, "connect", 1.0, connectObject())
	for name, act := range map[string]func(net.Conn){
		"handshake": func(conn net.Conn) { trickle(conn, append([]byte{3}, make([]byte, 1536)...)) },
		"command":   func(conn net.Conn) { trickle(conn, connect.Bytes()) },
		"commands": func(conn net.Conn) { // each in time, and never publish
			for {
				if _, err := conn.Write(connect.Bytes()); err != nil {
					return
				}
				time.Sleep(100 * time.Millisecond)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				conn := serveInMemory(t, shortSetupTimeouts)
				if name != "handshake" {
					if err := clientHandshake(conn); err != nil {
						t.Fatal(err)
					}
				}
				began := time.Now()
				var acting sync.WaitGroup
				acting.Go(func() { act(conn) })
				awaitEnd(t, conn)
				if took := time.Since(began); took > 4*time.Second {
					t.Errorf("held for %s", took)
				}
				acting.Wait()
			})
		})
	}
}

func connectObject() amf0.Object {
	return amf0.Object{{Key: "app", Value: "live"}, {Key: "tcUrl", Value: "rtmp://h/live"}}
}

// The peer buffers no more for it than the sockets hold.
func TestStalledPlayerIsDisconnected(t *testing.T) {
	sent := make(chan int, 1)
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Play.Start")
		frame := newSession()
		frame.SetChunkSize(1 << 20)
		frame.media(0, 0, 6, rtmpwire.TypeVideo, frame.body(1<<20, 0x27))
		total := 0
		_, err := conn.Write(s.Bytes())
		for err == nil {
			var n int
			n, err = conn.Write(frame.Bytes())
			total += n
		}
		sent <- total
	})
	p := startPeer(t, shortWriteTimeout, origin.origin())
	baseline := proxytest.Measure(t)
	lazy := p.dialWire(t)
	send(t, lazy, connectCommand(), command("createStream", 2, 0), command("play", 3, 1, "s"))
	waittest.Eventually(t, "the player was cut", func() bool { return strings.Contains(p.Log.String(), proxy.ErrSlow.Error()) })
	const sockets = 32 << 20 // bytes: four buffers of the kernel, and one frame on its way
	if total := <-sent; total > sockets {
		t.Errorf("the origin wrote %d bytes; want no more than sockets hold", total)
	}
	_ = lazy.Close()
	p.awaitNoSessions(t)
	baseline.Require(t)
}

func TestPublisherThatDoesNotReadIsDisconnected(t *testing.T) {
	t.Parallel()
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		talk := newSession()
		s.status("NetStream.Publish.Start")
		for talk.Len() < 64<<10 {
			talk.event(rtmpwire.EventStreamBegin, 0)
		}
		_, err := conn.Write(s.Bytes())
		for err == nil {
			_, err = conn.Write(talk.Bytes())
		}
	})
	p := startPeer(t, shortWriteTimeout, origin.origin())
	c := p.dialWire(t)
	send(t, c, connectCommand(), command("createStream", 2, 0), command("publish", 3, 1, "s"))
	waittest.Eventually(t, "the publisher was cut", func() bool { return strings.Contains(p.Log.String(), proxy.ErrSlow.Error()) })
	_ = c.Close()
	p.awaitNoSessions(t)
}

func TestStalledOriginIsBlamedInTheLog(t *testing.T) {
	t.Parallel()
	release := make(chan struct{})
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Publish.Start")
		_, _ = conn.Write(s.Bytes())
		<-release
		_ = conn.Close()
	})
	defer close(release)
	p := startPeer(t, shortWriteTimeout, origin.origin())
	c := p.dial(t)
	if err := c.Publish("s"); err != nil {
		t.Fatal(err)
	}
	frame := mediatest.Tag{Type: mediatest.TypeVideo, Data: append([]byte{0x17, 1}, make([]byte, 1<<20)...)}
	for c.WriteTag(frame) == nil { // until the peer gives up
	}
	c.Close()
	p.awaitNoSessions(t)
	if log := p.Log.String(); !strings.Contains(log, "write to origin: ") {
		t.Errorf("the log does not name the origin:\n%s", log)
	}
}
