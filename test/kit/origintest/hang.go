package origintest

import (
	"net"
	"sync/atomic"
)

// Hang stops the origin as SIGSTOP does: connections stay open and new ones are accepted, but it
// reads and sends nothing, not even heartbeats. It lasts until [Origin.Resume] or [Origin.Kill].
func (o *Origin) Hang() {
	resumed := make(chan struct{})
	o.gate.resumed.CompareAndSwap(nil, &resumed)
}

// Resume ends a [Origin.Hang], as SIGCONT does.
func (o *Origin) Resume() {
	if resumed := o.gate.resumed.Swap(nil); resumed != nil {
		close(*resumed)
	}
}

// gate blocks the I/O of an origin while it hangs.
type gate struct {
	resumed atomic.Pointer[chan struct{}] // nil: open
}

func (g *gate) wait() {
	if resumed := g.resumed.Load(); resumed != nil {
		<-*resumed
	}
}

type gatedListener struct {
	net.Listener
	gate *gate
}

// Accept returns a connection that obeys the gate.
func (l gatedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return gatedConn{conn, l.gate}, nil
}

type gatedConn struct {
	net.Conn
	gate *gate
}

// Read holds back its result while the origin hangs.
func (c gatedConn) Read(b []byte) (int, error) {
	defer c.gate.wait()
	return c.Conn.Read(b)
}

// Write waits while the origin hangs.
func (c gatedConn) Write(b []byte) (int, error) {
	c.gate.wait()
	return c.Conn.Write(b)
}
