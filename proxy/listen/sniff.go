package listen

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"
)

// sniffer accepts plain and TLS clients on one port. It reads the first byte before Accept returns:
// 22 starts a TLS handshake (RFC 8446 section 5.1), and never RTMP or HTTP.
type sniffer struct {
	net.Listener
	config  *tls.Config
	timeout time.Duration // for the first byte

	ready chan net.Conn
	ctx   context.Context //nolint:containedctx // ends with the listener
	end   context.CancelFunc
	ended chan struct{} // closed once err is set
	err   error         // why accepting stopped
}

const handshakeRecord = 22

func newSniffer(ln net.Listener, config *tls.Config, timeout time.Duration) *sniffer {
	s := &sniffer{Listener: ln, config: config, timeout: timeout, ready: make(chan net.Conn), ended: make(chan struct{})}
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

// sniff waits for the first byte and passes the connection to Accept.
func (s *sniffer) sniff(conn net.Conn) {
	stop := context.AfterFunc(s.ctx, func() { _ = conn.Close() })
	var first [1]byte
	err := conn.SetReadDeadline(time.Now().Add(s.timeout))
	if err == nil {
		_, err = conn.Read(first[:])
	}
	if !stop() {
		return // closed with the listener
	}
	if err == nil {
		err = conn.SetReadDeadline(time.Time{})
	}
	if err != nil {
		_ = conn.Close() // no data, or a bad PROXY header
		return
	}
	conn = &peekedConn{Conn: conn, first: first[:]}
	if first[0] == handshakeRecord {
		conn = tls.Server(conn, s.config)
	}
	select {
	case s.ready <- conn:
	case <-s.ctx.Done():
		_ = conn.Close()
	}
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
