package listen

import (
	"context"
	"net"
	"sync"
	"time"

	"srsx/proxy/panics"
)

// sniffer accepts plain and TLS clients on one port. It reads the first byte before Accept returns:
// 22 starts a TLS handshake (RFC 8446 section 5.1), and never RTMP or HTTP. It then does the
// handshake too.
type sniffer struct {
	net.Listener
	config Config

	ready chan net.Conn
	ctx   context.Context //nolint:containedctx // ends with the listener
	end   context.CancelFunc
	ended chan struct{} // closed once err is set
	err   error         // why accepting stopped
}

const handshakeRecord = 22

func newSniffer(ln net.Listener, config Config) *sniffer {
	s := &sniffer{Listener: ln, config: config, ready: make(chan net.Conn), ended: make(chan struct{})}
	s.ctx, s.end = context.WithCancel(context.Background())
	go s.run()
	return s
}

// run accepts until the inner listener fails, then waits for the connections still being sniffed.
func (s *sniffer) run() {
	defer close(s.ended)
	defer s.end()
	var pending sync.WaitGroup
	defer pending.Wait()
	for {
		conn, err := s.Listener.Accept()
		if err != nil {
			s.err = err
			return
		}
		pending.Go(func() { s.sniff(conn) })
	}
}

// sniff passes the connection to Accept, once it is ready for its protocol.
func (s *sniffer) sniff(raw net.Conn) {
	stop := context.AfterFunc(s.ctx, func() { _ = raw.Close() })
	var conn net.Conn
	err := panics.Call(func() (err error) {
		conn, err = s.unwrapTLS(raw)
		return err
	})
	if !stop() {
		return // closed with the listener
	}
	if err == nil {
		err = conn.SetDeadline(time.Time{})
	}
	if err != nil {
		_ = raw.Close() // no data, a bad PROXY header or a panic
		return
	}
	select {
	case s.ready <- conn:
	case <-s.ctx.Done():
		_ = conn.Close()
	}
}

// unwrapTLS waits for the first byte, and does the handshake if there is one. A failed handshake is
// no error here: the server gets it from its first read, and logs it.
func (s *sniffer) unwrapTLS(conn net.Conn) (net.Conn, error) {
	deadline := time.Now().Add(s.config.HeaderTimeout)
	if err := conn.SetReadDeadline(deadline); err != nil {
		return nil, err
	}
	first := make([]byte, 1)
	if _, err := conn.Read(first); err != nil {
		return nil, err
	}
	conn = &peekedConn{Conn: conn, first: first}
	if first[0] != handshakeRecord && !s.config.OnlyTLS {
		return conn, nil
	}
	socket, _ := TCPConn(conn) // the listener admits nothing else
	return s.config.TLS.Handshake(conn, socket, deadline), nil
}

func (s *sniffer) Accept() (net.Conn, error) {
	select {
	case conn := <-s.ready:
		return conn, nil
	case <-s.ended:
		return nil, s.err
	}
}

// StopAccepting closes the port. Accept still returns the clients that have already connected.
func StopAccepting(ln net.Listener) error {
	if s, ok := ln.(*sniffer); ok {
		return s.Listener.Close()
	}
	return ln.Close()
}

func (s *sniffer) Close() error {
	err := s.Listener.Close()
	s.end()
	<-s.ended
	return err
}
