package loadtest

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// Handshakes are clients that connect, complete a TLS handshake and close, again and again.
type Handshakes struct {
	tb      testing.TB
	addr    string
	clients []*tls.Config
	resume  bool
	meter   meter
}

// NewHandshakes prepares count clients that offer TLS 1.3 with X25519. With resume, each client
// offers the ticket of its previous connection. All clients accept tickets, as browsers do.
func NewHandshakes(tb testing.TB, addr string, trust *tls.Config, count int, resume bool) *Handshakes {
	tb.Helper()
	h := &Handshakes{tb: tb, addr: addr, resume: resume}
	for range count {
		client := trust.Clone()
		client.MinVersion = tls.VersionTLS13
		client.CurvePreferences = []tls.CurveID{tls.X25519}
		if err := h.once(client); err != nil {
			tb.Fatalf("first handshake with %s: %v", addr, err)
		}
		h.clients = append(h.clients, client)
	}
	return h
}

// once makes one connection. It fails unless the server chose AES-128-GCM and resumed as wanted.
func (h *Handshakes) once(client *tls.Config) error {
	const timeout = 20 * time.Second
	resume := h.resume && client.ClientSessionCache != nil // the first connection has no ticket
	if !resume {
		client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	}
	socket, err := (&net.Dialer{Timeout: timeout}).DialContext(context.Background(), "tcp", h.addr)
	if err != nil {
		return err
	}
	defer func() { _ = socket.Close() }()
	_ = socket.SetDeadline(time.Now().Add(timeout))
	conn := tls.Client(socket, client)
	err = conn.HandshakeContext(context.Background())
	if err != nil {
		return err
	}
	if s := conn.ConnectionState(); s.DidResume != resume || s.CipherSuite != tls.TLS_AES_128_GCM_SHA256 {
		return fmt.Errorf("resumed is %t with %s; want %t with AES-128-GCM", s.DidResume, tls.CipherSuiteName(s.CipherSuite), resume)
	}
	err = conn.CloseWrite()
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, conn) // receives the ticket
	return err
}

// Start connects back to back until stop is called. Each handshake counts as a frame. A failure
// counts as a bad frame, so stop always returns 0.
func (h *Handshakes) Start(Load) (stop func() (lost int)) {
	done := make(chan struct{})
	var connecting sync.WaitGroup
	for _, client := range h.clients {
		connecting.Go(func() {
			for !isClosed(done) {
				began := time.Now()
				if err := h.once(client); err != nil {
					h.tb.Logf("handshake with %s: %v", h.addr, err)
					h.meter.countBad()
					return
				}
				h.meter.answered(0, time.Since(began))
			}
		})
	}
	return func() int {
		close(done)
		connecting.Wait()
		return 0
	}
}

// Take returns the tally and resets it.
func (h *Handshakes) Take() Tally { return h.meter.take() }
