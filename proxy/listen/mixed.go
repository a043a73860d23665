package listen

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// mixed is a listener whose port takes plain and encrypted clients alike. The first
// byte of a client tells: 22 begins a TLS handshake (RFC 8446 section 5.1), and neither
// RTMP nor HTTP. It is read before the connection is accepted, so that what Accept
// returns is a *tls.Conn or has nothing to do with TLS.
type mixed struct {
	net.Listener
	config  *tls.Config
	timeout time.Duration // for the first byte

	sorted chan net.Conn
	ctx    context.Context //nolint:containedctx // ends with the listener
	end    context.CancelFunc
	ended  chan struct{} // closed once err is set
	err    error         // why the listener accepts no more
}

const handshakeRecord = 22

func newMixed(ln net.Listener, config *tls.Config, timeout time.Duration) *mixed {
	m := &mixed{Listener: ln, config: config, timeout: timeout, sorted: make(chan net.Conn), ended: make(chan struct{})}
	m.ctx, m.end = context.WithCancel(context.Background())
	go m.run()
	return m
}

// run accepts until the listener below ends, and then waits for those being sorted: who
// has connected is served, unless Close has been called.
func (m *mixed) run() {
	defer close(m.ended)
	defer m.end()
	var sorting sync.WaitGroup
	defer sorting.Wait()
	for {
		conn, err := m.Listener.Accept()
		if err != nil {
			m.err = err
			return
		}
		sorting.Go(func() { m.sort(conn) })
	}
}

// sort waits for a client's first byte and hands the connection over.
func (m *mixed) sort(conn net.Conn) {
	waiting := context.AfterFunc(m.ctx, func() { _ = conn.Close() })
	var first [1]byte
	err := conn.SetReadDeadline(time.Now().Add(m.timeout))
	if err == nil {
		_, err = conn.Read(first[:])
	}
	if !waiting() {
		return // closed with the listener
	}
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close() // it has said nothing, or a PROXY header that is none
		return
	}
	conn = &begun{Conn: conn, first: first[:]}
	if first[0] == handshakeRecord {
		conn = tls.Server(conn, m.config)
	}
	select {
	case m.sorted <- conn:
	case <-m.ctx.Done():
		_ = conn.Close()
	}
}

func (m *mixed) Accept() (net.Conn, error) {
	select {
	case conn := <-m.sorted:
		return conn, nil
	case <-m.ended:
		return nil, m.err
	}
}

// StopAccepting closes the port of a listener. Who has connected before is accepted still.
func StopAccepting(ln net.Listener) error {
	if m, ok := ln.(*mixed); ok {
		return m.Listener.Close()
	}
	return ln.Close()
}

func (m *mixed) Close() error {
	err := m.Listener.Close()
	m.end()
	<-m.ended
	return err
}

// begun is a connection whose first byte has been read. That comes from the first Read.
type begun struct {
	net.Conn
	first []byte
}

func (b *begun) Read(p []byte) (int, error) {
	if len(b.first) == 0 || len(p) == 0 {
		return b.Conn.Read(p)
	}
	n := copy(p, b.first)
	b.first = b.first[n:]
	return n, nil
}

// encrypted is a listener whose port takes encrypted clients only.
type encrypted struct {
	net.Listener
	config *tls.Config
}

func (e encrypted) Accept() (net.Conn, error) {
	conn, err := e.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tls.Server(conn, e.config), nil
}
