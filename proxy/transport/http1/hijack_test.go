package http1

import (
	"context"
	"io"
	"log/slog"
	"net"
	"sync"
	"testing"
	"time"
)

// A sweep may have picked a connection just before an event loop closed it and kept a copy.
func TestLateSweepSparesAHijackedConnection(t *testing.T) {
	ln, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	afterSweep := make(chan error, 1)
	server := Server{Log: slog.New(slog.DiscardHandler), HeaderTimeout: time.Minute, Route: func(r *Request) Handler {
		return HandlerFunc(func(w *Writer) {
			picked := w.conn
			w.Hijack(func(conn net.Conn, done func()) {
				defer done()
				_ = conn.Close()
				picked.closeIfDue(time.Now())
				afterSweep <- r.Context().Err()
			})
		})
	}}
	ctx, cancel := context.WithCancel(t.Context())
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(ctx, ln) })
	defer serving.Wait()
	defer cancel()

	client, err := new(net.Dialer).DialContext(ctx, "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	_, err = io.WriteString(client, "GET /live/cam.flv HTTP/1.1\r\nHost: h\r\n\r\n")
	if err != nil {
		t.Fatal(err)
	}
	err = <-afterSweep
	if err != nil {
		t.Errorf("the request's context has ended: %v", err)
	}
}
