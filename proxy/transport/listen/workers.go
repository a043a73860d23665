package listen

import (
	"net"
	"sync"
	"time"
)

// workerIdle is how long a goroutine of [Workers] waits for another connection.
const workerIdle = time.Second

// Workers runs a function for each connection, on a goroutine that has served an earlier one if
// there is such. Its stack has grown already; growing a new one takes 5 to 10 % of a connect.
type Workers struct {
	serve   func(net.Conn)
	next    chan net.Conn
	running sync.WaitGroup
}

// NewWorkers returns workers that call serve. The caller must close them.
func NewWorkers(serve func(net.Conn)) *Workers {
	return &Workers{serve: serve, next: make(chan net.Conn)}
}

// Go serves a connection. It never waits, and does not limit the number of goroutines.
func (w *Workers) Go(conn net.Conn) {
	select {
	case w.next <- conn:
	default:
		w.running.Go(func() { w.work(conn) })
	}
}

func (w *Workers) work(conn net.Conn) {
	var idle *time.Timer
	for more := true; more; {
		w.serve(conn)
		if idle == nil {
			idle = time.NewTimer(workerIdle)
		} else {
			idle.Reset(workerIdle)
		}
		select {
		case conn, more = <-w.next:
		case <-idle.C:
			more = false
		}
	}
}

// Close waits until all calls of serve have returned. Go must not be called afterwards.
func (w *Workers) Close() {
	close(w.next)
	w.running.Wait()
}
