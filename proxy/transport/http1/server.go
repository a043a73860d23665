// Package http1 is the HTTP/1.1 layer below live streams and HLS: a [Server] for players and a
// [Client] for origins. It takes no request bodies.
//
// It replaces the server and the transport of net/http, whose goroutines and allocations cost
// several times the rest of a playlist request. Here one goroutine reads the request, calls the
// origin and writes the response, in four system calls. The kernel moves long bodies.
//
// A client that chooses HTTP/2 in its TLS handshake is served by net/http, in front of the same
// handlers. They see each stream as a connection with one request of HTTP/1.1; see h2stream.go.
package http1

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/inet"
	"srsx/proxy/ratelimit"
)

// Handler serves the request that it was routed for.
type Handler interface {
	// Serve writes the response. It must not keep w.
	Serve(w *Writer)
}

// HandlerFunc is a function that is a [Handler].
type HandlerFunc func(w *Writer)

// Serve implements [Handler].
func (f HandlerFunc) Serve(w *Writer) { f(w) }

// Refuse returns a handler that logs an error and sends it.
func Refuse(err error) Handler { return HandlerFunc(func(w *Writer) { w.RefuseAndLog(err) }) }

// Server serves one listener. Set its fields before Serve.
type Server struct {
	Route   func(*Request) Handler
	Header  Header        // each field goes into every response that lacks it
	Trusted inet.Networks // proxies that may name the client
	API     API           // optional
	Log     *slog.Logger

	HeaderTimeout time.Duration // for a request's head
	IdleTimeout   time.Duration // between requests
	WriteTimeout  time.Duration // for each 32 KB of a response

	ctx      context.Context //nolint:containedctx // of Serve, for connections that the API keeps after their request
	refusals *ratelimit.RefusalLog
	h2       *h2Server
	writers  sync.Pool      // of *Writer
	inputs   sync.Pool      // of *[minSpace]byte
	conns    sync.Map       // set of *clientConn, without hijacked ones
	open     sync.WaitGroup // counts connections, with hijacked ones
	draining atomic.Bool    // the listener is closed
}

// Serve accepts clients until ln is closed. Then it closes idle connections, and returns when
// the others have their response. The end of ctx closes ln and all connections.
func (s *Server) Serve(ctx context.Context, ln net.Listener) error {
	s.ctx = ctx
	s.refusals = ratelimit.NewRefusalLog(s.Log, "http")
	s.writers.New = func() any { return new(Writer) }
	s.inputs.New = func() any { return new([minSpace]byte) }
	s.h2 = startH2(ctx, s, ln)

	defer context.AfterFunc(ctx, func() { _ = ln.Close() })()
	defer StartSweep(ctx, "http.timeouts", func(now time.Time) { s.sweep(ctx, now) })()

	err := s.accept(ctx, ln)
	s.draining.Store(true)
	s.sweep(ctx, time.Now())
	s.open.Wait()
	if errors.Is(err, net.ErrClosed) || ctx.Err() != nil {
		return nil
	}
	return err
}

func (s *Server) accept(ctx context.Context, ln net.Listener) error {
	defer ln.Close()
	for {
		conn, err := ln.Accept()
		if err != nil {
			return err
		}
		s.open.Add(1)
		if !s.h2.take(ctx, conn) {
			go newClientConn(ctx, s, conn).run()
		}
	}
}

// sweep enforces read timeouts and finds clients that left during a request. One sweep for all
// saves each request a timer and a reading goroutine.
func (s *Server) sweep(ctx context.Context, now time.Time) {
	for conn := range s.conns.Range {
		conn.(*clientConn).closeIfDue(now) //nolint:errcheck // the set holds nothing else
	}

	if s.draining.Load() {
		s.h2.drain(ctx)
	}
}

// StartSweep runs sweep twice a second, as a job of that name. It goes on after ctx has ended, until stop
// is called, so that the last connections still time out.
func StartSweep(ctx context.Context, name string, sweep func(now time.Time)) (stop func()) {
	return jobs.Start(context.WithoutCancel(ctx), jobs.Job{
		Name: name, Every: 500 * time.Millisecond,
		Do: jobs.Func(func(context.Context) { sweep(time.Now()) }),
	})
}
