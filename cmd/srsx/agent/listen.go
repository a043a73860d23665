package agent

import (
	"context"
	"fmt"
	"net"
)

// serveTCP runs a server on a listener, if it is on. A failed listener stops the peer at once.
// Some servers return only after their last session, and until then the peer would look healthy.
func (a *agent) serveTCP(ctx context.Context, flag string, serve func(context.Context, net.Listener) error) {
	if a.listeners.TCP(flag) == nil {
		return
	}

	ln := watchedListener{Listener: a.listeners.TCP(flag), setting: "-" + flag, failed: func(err error) {
		if ctx.Err() == nil && !a.closing.Load() {
			a.tasks.Go(func() error { return err })
		}
	}}
	if flag == "pprof" {
		ln.setting = "GO_PPROF"
	}

	a.goCounted(&a.servers, func() error { return serve(ctx, ln) })
}

// watchedListener reports the errors of Accept.
type watchedListener struct {
	net.Listener

	setting string
	failed  func(error)
}

func (w watchedListener) Accept() (net.Conn, error) {
	conn, err := w.Listener.Accept()
	if err != nil {
		err = fmt.Errorf("%s: listener %s: %w", w.setting, w.Addr(), err)
		w.failed(err)
	}

	return conn, err
}
