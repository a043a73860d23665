package relay_test

import (
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/relay"
)

// pipe joins two sockets as a protocol does: a side is read only while the other has no backlog.
// Once both sides have sent EOF, it delivers the rest and closes them.
type pipe struct {
	mu      sync.Mutex
	sockets [2]relay.Socket
	atEOF   [2]bool
	done    bool
	ended   chan relay.End
}

// newPipe starts a pipe. Of each config it keeps the timeouts.
func newPipe(e *relay.Engine, conns [2]net.Conn, configs [2]relay.SocketConfig) *pipe {
	p := &pipe{ended: make(chan relay.End, 1)}
	p.do(func() {
		for side, config := range configs {
			config.OnRead = func(b []byte) { p.do(func() { p.sockets[1-side].Write(b) }) }
			config.OnDrain = func() { p.do(func() {}) }
			config.OnError = func(end relay.End) { p.do(func() { p.failed(side, end) }) }
			p.sockets[side] = e.Attach(conns[side], config)
		}
	})
	return p
}

func (p *pipe) do(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done {
		return
	}
	f()
	for side, socket := range p.sockets {
		socket.SetReading(p.sockets[1-side].Backlog() == 0)
	}
}

func (p *pipe) failed(side int, end relay.End) {
	p.atEOF[side] = errors.Is(end.Err, io.EOF)
	if !p.atEOF[side] {
		p.close(end)
	} else if p.atEOF[1-side] {
		p.done = true
		go p.hangUp(end)
	}
}

// hangUp delivers both backlogs.
func (p *pipe) hangUp(end relay.End) {
	var both sync.WaitGroup
	for _, socket := range p.sockets {
		both.Go(func() {
			conn, unsent, err := socket.Detach()
			if err != nil {
				return
			}
			defer conn.Close()
			_ = conn.SetWriteDeadline(time.Now().Add(testTimeout))
			_, _ = conn.Write(unsent)
			_ = listen.CloseWrite(conn)
		})
	}
	both.Wait()
	p.ended <- end
}

func (p *pipe) close(end relay.End) {
	p.done = true
	for _, socket := range p.sockets {
		socket.Close()
	}
	p.ended <- end
}

// Stop closes both sockets, unless the pipe has ended.
func (p *pipe) Stop(reason error) { p.do(func() { p.close(relay.End{Err: reason}) }) }
