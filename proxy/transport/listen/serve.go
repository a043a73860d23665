package listen

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"

	"srsx/proxy/panics"
)

// shutdownTimeout is how long a request in flight may take after the context ends.
const shutdownTimeout = time.Second

// ServeHTTP serves until ln is closed, then waits until every connected client has its response.
// (http.Server.Shutdown would drop requests that it has just read.) When ctx ends, requests are
// canceled and get one more second, so that the request that stops the process is answered too.
func ServeHTTP(ctx context.Context, ln net.Listener, server *http.Server) error {
	var clients sync.WaitGroup
	server.ConnState = func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			clients.Add(1)
		case http.StateClosed, http.StateHijacked:
			clients.Done()
		case http.StateActive, http.StateIdle:
		}
	}
	server.Handler = reportPanics(server.Handler)
	server.BaseContext = func(net.Listener) context.Context { return ctx }
	defer context.AfterFunc(ctx, func() {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
		defer cancel()
		_ = server.Shutdown(grace)
		_ = server.Close()
	})()
	if err := server.Serve(ln); !errors.Is(err, net.ErrClosed) && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	server.SetKeepAlivesEnabled(false) // closes idle connections
	clients.Wait()
	return nil
}

// reportPanics replaces the log line of net/http, which then only aborts the response.
func reportPanics(handler http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer panics.Recover(func(error) { panic(http.ErrAbortHandler) })
		handler.ServeHTTP(w, r)
	})
}
