package listen

import (
	"errors"
	"net"
	"sync"
)

// joined accepts the clients of several sockets. Its address is that of the first.
type joined struct {
	sockets []net.Listener
	start   sync.Once
	results chan accepted // closed after the last socket
}

type accepted struct {
	conn net.Conn
	err  error
}

func join(sockets []net.Listener) net.Listener {
	if len(sockets) == 1 {
		return sockets[0]
	}

	return &joined{sockets: sockets, results: make(chan accepted)}
}

// Accept must be called until it returns [net.ErrClosed], because each socket may have a client waiting.
func (j *joined) Accept() (net.Conn, error) {
	j.start.Do(func() { go j.run() })

	result, isOpen := <-j.results
	if !isOpen {
		return nil, net.ErrClosed
	}

	return result.conn, result.err
}

func (j *joined) run() {
	var sockets sync.WaitGroup
	for _, socket := range j.sockets {
		sockets.Go(func() { j.acceptFrom(socket) })
	}

	sockets.Wait()
	close(j.results)
}

func (j *joined) acceptFrom(socket net.Listener) {
	for {
		conn, err := socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}

		j.results <- accepted{conn: conn, err: err}
	}
}

func (j *joined) Addr() net.Addr { return j.sockets[0].Addr() }

func (j *joined) Close() (err error) {
	for _, socket := range j.sockets {
		err = errors.Join(err, socket.Close())
	}

	return err
}
