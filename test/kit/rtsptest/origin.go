package rtsptest

import (
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/pion/rtp"

	"srsx/proxy/transport/rtspwire"
)

// Origin has one stream, at every path. It keeps its players without an encoder. A path with "locked" needs a password.
type Origin struct {
	Addr   string
	Kill   func()
	Misses atomic.Int32           // so many DESCRIBE get 404
	SDP    atomic.Pointer[string] // at first the constant

	SendsToEncoders atomic.Bool // it takes each for a player too

	offset uint32

	mu       sync.Mutex
	players  map[net.Conn]bool // guarded by mu
	conns    []net.Conn        // guarded by mu
	requests []string          // guarded by mu
}

// StartOrigin runs an origin until the test ends. It adds offset to each SSRC, sequence number and timestamp.
func StartOrigin(tb testing.TB, offset uint32) *Origin {
	ln, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	o := &Origin{Addr: ln.Addr().String(), offset: offset, players: make(map[net.Conn]bool)}
	o.SDP.Store(new(SDP))
	o.Kill = func() {
		_ = ln.Close()
		cancel()
	}
	tb.Cleanup(o.Kill)

	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			context.AfterFunc(ctx, func() { _ = conn.Close() })
			go o.serve(conn)
		}
	}()

	return o
}

func (o *Origin) serve(conn net.Conn) {
	defer conn.Close()

	o.mu.Lock()
	o.conns = append(o.conns, conn)
	o.mu.Unlock()

	var in rtspwire.Reader
	for m, err := in.Read(conn); err == nil; m, err = in.Read(conn) {
		if m.IsFrame() {
			o.Send(m.Channel, m.Body)
		} else {
			o.answer(conn, m)
		}
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	delete(o.players, conn)
}

func (o *Origin) answer(conn net.Conn, m rtspwire.Message) {
	o.mu.Lock()
	defer o.mu.Unlock()

	o.requests = append(o.requests, strings.TrimSpace(m.Method+" "+m.Target+" "+m.Header.Get("Authorization")))
	if m.Method == "PLAY" || (m.Method == "RECORD" && o.SendsToEncoders.Load()) {
		o.players[conn] = true
	}

	// The challenge makes a peer send any password that it may pass on.
	lines := []string{"RTSP/1.0 200 OK", "Session: 1", `WWW-Authenticate: Basic realm="test"`}
	if m.Method == "DESCRIBE" && o.Misses.Add(-1) >= 0 {
		lines[0] = "RTSP/1.0 404 Not Found"
	}
	if strings.Contains(m.Target, "locked") && m.Header.Get("Authorization") == "" {
		lines[0] = "RTSP/1.0 401 Unauthorized"
	}

	_, _ = conn.Write(rtspwire.AppendText(nil, lines, map[string]string{"DESCRIBE": *o.SDP.Load()}[m.Method]))
}

// Send gives all players a packet of RTP.
func (o *Origin) Send(channel int, b []byte) {
	var p rtp.Packet
	if p.Unmarshal(b) != nil {
		return
	}

	p.SSRC += o.offset
	p.SequenceNumber += uint16(o.offset)
	p.Timestamp += o.offset
	b, _ = p.Marshal() // it was just read

	o.mu.Lock()
	defer o.mu.Unlock()

	for conn := range o.players {
		_, _ = conn.Write(rtspwire.AppendFrame(nil, channel, b))
	}
}

// Disconnect closes the connections that have sent a request. The origin still takes new ones.
func (o *Origin) Disconnect() {
	o.mu.Lock()
	defer o.mu.Unlock()

	for _, conn := range o.conns {
		_ = conn.Close()
	}

	o.conns = nil
}

// Players returns how many are connected.
func (o *Origin) Players() int {
	o.mu.Lock()
	defer o.mu.Unlock()

	return len(o.players)
}

// Requests returns a line for each so far, with its method, URL and authorization.
func (o *Origin) Requests() string {
	o.mu.Lock()
	defer o.mu.Unlock()

	return strings.Join(o.requests, "\n")
}
