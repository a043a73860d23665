//go:build full

package redistest

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
)

// Proxy is a TCP proxy in front of a Redis. Like a virtual IP, it can be moved or cut off.
type Proxy struct {
	Addr string // host:port

	mu     sync.Mutex // guards what follows
	server *Server    // nil: unreachable
	conns  map[net.Conn]struct{}
}

// NewProxy returns a proxy to s that runs until the test ends.
func NewProxy(tb testing.TB, s *Server) *Proxy {
	tb.Helper()
	ln, err := (&net.ListenConfig{}).Listen(context.Background(), "tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	a := &Proxy{Addr: ln.Addr().String(), server: s, conns: make(map[net.Conn]struct{})}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}
			running.Go(func() { a.relay(conn) })
		}
	})
	tb.Cleanup(func() {
		_ = ln.Close()
		a.RouteTo(nil)
		running.Wait()
	})
	return a
}

// RouteTo closes all connections and routes new ones to s, or nowhere if s is nil.
func (a *Proxy) RouteTo(s *Server) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.server = s
	for conn := range a.conns {
		_ = conn.Close()
	}
	clear(a.conns)
}

// Resolve routes only new connections to s, as a DNS change does.
func (a *Proxy) Resolve(s *Server) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.server = s
}

func (a *Proxy) relay(client net.Conn) {
	defer client.Close()
	a.mu.Lock()
	server := a.server
	a.mu.Unlock()
	if server == nil {
		return
	}
	redis, err := (&net.Dialer{}).DialContext(context.Background(), "tcp", server.Addr)
	if err != nil {
		return
	}
	defer redis.Close()
	a.mu.Lock()
	moved := a.server != server
	a.conns[client], a.conns[redis] = struct{}{}, struct{}{}
	a.mu.Unlock()
	if moved {
		return
	}
	var back sync.WaitGroup
	defer back.Wait()
	back.Go(func() {
		_, _ = io.Copy(client, redis)
		_ = client.Close()
	})
	_, _ = io.Copy(redis, client)
	_ = redis.Close()
}
