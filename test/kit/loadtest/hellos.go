package loadtest

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"testing"
	"time"
)

// Hellos keeps a TLS server busy with count handshakes at a time, until stop is called. The clients
// repeat one hello and leave after the answer, so nearly all the work is the server's. stop returns
// the number of answers.
func Hellos(tb testing.TB, addr string, trust *tls.Config, count int) (stop func() int) {
	tb.Helper()
	hello := recordHello(tb, trust)
	ctx, cancel := context.WithCancel(context.Background())
	var connecting sync.WaitGroup
	var answered meter
	for range count {
		connecting.Go(func() {
			for sayHello(ctx, addr, hello) == nil {
				answered.answered(0, 0)
			}
		})
	}
	return func() int {
		cancel()
		connecting.Wait()
		return answered.take().Frames
	}
}

func recordHello(tb testing.TB, trust *tls.Config) []byte {
	tb.Helper()
	config := trust.Clone()
	config.CurvePreferences = []tls.CurveID{tls.X25519}
	client, server := net.Pipe()
	defer server.Close()
	go func() { _ = tls.Client(client, config).HandshakeContext(context.Background()) }()
	hello := make([]byte, 4<<10)
	n, err := server.Read(hello)
	if err != nil {
		tb.Fatal(err)
	}
	return hello[:n]
}

func sayHello(ctx context.Context, addr string, hello []byte) error {
	const timeout = 20 * time.Second
	conn, err := (&net.Dialer{Timeout: timeout}).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(timeout))
	_, err = conn.Write(hello)
	if err == nil {
		_, err = conn.Read(make([]byte, 1)) // closing with the rest unread is a reset, which frees the port
	}
	return err
}
