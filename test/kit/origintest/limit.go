package origintest

import "net"

// limitedListener imitates max_connections.
type limitedListener struct {
	net.Listener
	run     *run
	limit   int // 0: none
	stopped <-chan struct{}
}

// Accept closes the first connection above the limit, and then blocks until the origin stops. The
// socket stays open, so the kernel still completes the TCP handshakes of later clients.
func (l limitedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	l.run.mu.Lock()
	open := len(l.run.conns)
	l.run.mu.Unlock()
	if l.limit == 0 || open < l.limit {
		return conn, nil
	}
	_ = conn.Close()
	<-l.stopped
	return nil, net.ErrClosed
}
