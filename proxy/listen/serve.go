package listen

import (
	"context"
	"errors"
	"net"
	"net/http"
	"sync"
	"time"
)

// answerTime is what a request under way gets when the process ends.
const answerTime = time.Second

// ServeHTTP serves until ln is closed, and returns when whoever has connected has the answer
// to his request. The server's own Shutdown drops requests that it has just read. When ctx
// ends so do the contexts of the requests, and after a second their connections: the request
// that ends the process is answered as well.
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
	server.BaseContext = func(net.Listener) context.Context { return ctx }
	defer context.AfterFunc(ctx, func() {
		answering, cancel := context.WithTimeout(context.WithoutCancel(ctx), answerTime)
		defer cancel()
		_ = server.Shutdown(answering)
		_ = server.Close()
	})()
	if err := server.Serve(ln); !errors.Is(err, net.ErrClosed) && !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	server.SetKeepAlivesEnabled(false) // ends the idle ones
	clients.Wait()
	return nil
}
