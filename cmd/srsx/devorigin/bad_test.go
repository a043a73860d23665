package devorigin

import (
	"bytes"
	"errors"
	"io"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

// shortTimeouts sets timeouts that a good client still meets on a busy machine.
func shortTimeouts(p *timeouts) {
	const enough = 2 * time.Second
	*p = timeouts{step: enough, idle: enough, write: enough}
}

func (r *testOrigin) raw(t *testing.T, addr string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(proxytest.Timeout))
	return conn
}

// awaitEnd discards input until the origin closes the connection.
func awaitEnd(t *testing.T, conn net.Conn) {
	t.Helper()
	var timeout net.Error
	if _, err := io.Copy(io.Discard, conn); errors.As(err, &timeout) && timeout.Timeout() {
		t.Errorf("still connected after %s", proxytest.Timeout)
	}
	_ = conn.Close()
}

func connect() rtmpwire.Command {
	return rtmpwire.Command{Name: "connect", Transaction: 1, Object: rtmpwire.Object{Props: []rtmpwire.Property{{Name: "app", Value: "live"}}}}
}

func TestBadClientsAreEnded(t *testing.T) {
	r := serve(t, shortTimeouts)
	waittest.Eventually(t, "the clip is published", func() bool { return r.hub.Published(clipName) })
	sends := func(b []byte) func(net.Conn) { return func(conn net.Conn) { _, _ = conn.Write(b) } }
	sendsCommands := func(commands ...rtmpwire.Command) func(net.Conn) {
		return func(conn net.Conn) {
			if rtmpwire.Connect(conn) != nil {
				return
			}
			c := rtmpwire.NewConn(conn, time.Second)
			for _, command := range commands {
				_ = c.Send(command.Message(rtmpwire.CSIDCommand))
			}
		}
	}
	publish := func(name string) rtmpwire.Command {
		return rtmpwire.Command{Name: "publish", Transaction: 2, StreamID: 1, Args: []any{name}}
	}
	baseline := proxytest.Measure(t)
	var clients sync.WaitGroup // all at once, since most only wait for a timeout
	for name, act := range map[string]func(net.Conn){
		"silence":               func(net.Conn) {},
		"another protocol":      sends([]byte("GET / HTTP/1.1\r\n\r\n")),
		"half a handshake":      sends(append([]byte{3}, make([]byte, 800)...)),
		"silence after C2":      sendsCommands(),
		"silence after connect": sendsCommands(connect()),
		"silence after publish": sendsCommands(connect(), publish("silence after publish")),
		"publish twice":         sendsCommands(connect(), publish("publish twice"), publish("publish twice")),
		"garbage": func(conn net.Conn) {
			sendsCommands(connect())(conn)
			_, _ = conn.Write(bytes.Repeat([]byte{0xa5}, 10_000))
		},
		"a byte at a time": func(conn net.Conn) {
			for _, err := conn.Write([]byte{3}); err == nil; _, err = conn.Write([]byte{0}) {
				time.Sleep(10 * time.Millisecond)
			}
		},
		"endless commands": func(conn net.Conn) {
			sendsCommands(connect())(conn)
			c := rtmpwire.NewConn(conn, time.Second)
			for c.Send((rtmpwire.Command{Name: "anything"}).Message(3)) == nil { // until it is ended
			}
		},
		"a command of 16 MB": func(conn net.Conn) {
			sendsCommands(connect())(conn)
			_, _ = conn.Write([]byte{4, 0, 0, 0, 0xff, 0xff, 0xff, rtmpwire.TypeCommand, 0, 0, 0, 0})
		},
	} {
		clients.Go(func() {
			t.Run(name, func(t *testing.T) {
				conn := r.raw(t, r.rtmp)
				act(conn)
				awaitEnd(t, conn)
				waittest.Eventually(t, "the stream is free", func() bool { return !r.hub.Published("live/" + name) })
			})
		})
	}
	clients.Wait()
	baseline.Require(t)
	r.publish(t, "good")
}

func TestStalledViewersAreDisconnected(t *testing.T) {
	r := serve(t, func(p *timeouts) { p.write = 500 * time.Millisecond })
	pub := r.dial(t, "live")
	if err := pub.Publish("s"); err != nil {
		t.Fatal(err)
	}
	good := r.dial(t, "live")
	if err := good.Play("s"); err != nil {
		t.Fatal(err)
	}

	kinds := []byte{0x17, 0x27}
	frames := 0
	passFrame := func() {
		tag := mediatest.Tag{Type: mediatest.TypeVideo, Timestamp: uint32(frames * 40), Data: append([]byte{kinds[frames%2], 1}, make([]byte, 100<<10)...)}
		if err := pub.WriteTag(tag); err != nil {
			t.Fatalf("the publisher failed: %v", err)
		}
		frames++
		for {
			got, err := good.NextTag()
			if err != nil {
				t.Fatalf("the viewer that reads failed: %v", err)
			}
			if got.Type == mediatest.TypeVideo {
				if got.Timestamp != tag.Timestamp {
					t.Fatalf("it got the frame of %d ms; want that of %d", got.Timestamp, tag.Timestamp)
				}
				break
			}
		}
	}

	passFrame() // the first viewer starts an event loop, which belongs to the baseline
	baseline := proxytest.Measure(t)
	lazy := r.dial(t, "live")
	if err := lazy.Play("s"); err != nil {
		t.Fatal(err)
	}
	web := r.raw(t, r.http)
	if _, err := io.WriteString(web, "GET /live/s.flv HTTP/1.1\r\nHost: h\r\n\r\n"); err != nil {
		t.Fatal(err)
	}

	waittest.Eventually(t, "both are cut", func() bool {
		passFrame()
		return runtime.NumGoroutine() <= baseline.Goroutines
	})
	lazy.Close()
	_ = web.Close()
	baseline.Require(t)
}

func TestClientsAndSegmentersDoNotLeak(t *testing.T) {
	r := serve(t, nil)
	stop := r.publish(t, "s")
	baseline := proxytest.Measure(t)
	for range 20 {
		for _, path := range []string{"/live/s.flv", "/live/s.ts"} {
			response, err := r.client.Get("http://" + r.http + path)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = io.CopyN(io.Discard, response.Body, 100)
			_ = response.Body.Close()
		}
		c := r.dial(t, "live")
		if err := c.Play("s"); err != nil {
			t.Fatal(err)
		}
		c.Close()
	}
	baseline.Require(t)
	if r.text(t, "/live/s.m3u8") == "" {
		t.Error("no playlist")
	}
	stop() // ends the segmenter
	waittest.Eventually(t, "segmenter gone", func() bool {
		r.mu.Lock()
		defer r.mu.Unlock()
		return len(r.hls) == 0
	})
}
