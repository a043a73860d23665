package relay

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"srsx/proxy/listen"
)

// pumps is a relay of two goroutines, one for each direction.
type pumps struct {
	sides   [2]Side
	looking sync.Mutex

	// Each belongs to the pump from or to that side until both have stopped.
	held, owed [2][]byte

	// mu guards what follows.
	mu     sync.Mutex
	over   bool
	end    End
	parted bool      // the side of end has ended in good order, and the other may go on
	until  time.Time // it may
}

func startPumps(sides [2]Side, ended func(End)) Relay {
	p := &pumps{sides: sides}
	go func() {
		var answers sync.WaitGroup
		answers.Go(func() { p.pump(Origin) })
		p.pump(Client)
		answers.Wait()
		p.close(ended)
	}()
	return p
}

// pump moves what one side sends until the relay is over, or that side has ended.
func (p *pumps) pump(from int) {
	const size = 16 << 10 // bytes: a record of TLS, which is all that one read brings
	side, to := &p.sides[from], &p.sides[1-from]
	b := append(make([]byte, 0, size), side.Ahead...)
	for {
		p.looking.Lock()
		pass, err := side.filter(b)
		p.looking.Unlock()
		if pass > 0 {
			n, writeErr := p.write(to, b[:pass])
			if writeErr != nil {
				p.owed[1-from], p.held[from] = bytes.Clone(b[n:pass]), b[pass:]
				p.finish(End{Side: 1 - from, Taking: true, Err: bare(writeErr)})
				return
			}
		}
		b = append(b[:0], b[pass:]...)
		p.held[from] = b
		if err == nil {
			b, err = p.read(side, b)
		}
		if err != nil {
			p.depart(from, err)
			return
		}
	}
}

// write writes to a side, but nothing once the relay is over: a write of TLS that fails
// leaves a connection on which nothing can be said any more.
func (p *pumps) write(to *Side, b []byte) (n int, err error) {
	if err = p.arm(to.Conn.SetWriteDeadline, to.Patience); err != nil {
		return 0, err
	}
	return to.Conn.Write(b)
}

// read appends what a side sends next.
func (p *pumps) read(side *Side, b []byte) ([]byte, error) {
	if err := p.arm(side.Conn.SetReadDeadline, side.Silence); err != nil {
		return b, err
	}
	if cap(b)-len(b) < 4<<10 {
		b = slices.Grow(b, len(b))
	}
	n, err := side.Conn.Read(b[len(b):cap(b)])
	if n > 0 {
		return b[:len(b)+n], nil // an error will come again
	}
	return b, bare(err)
}

// arm sets the deadline of what a pump does next, unless that is in vain; 0: none.
func (p *pumps) arm(set func(time.Time) error, after time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over {
		return net.ErrClosed
	}
	var until time.Time
	if after > 0 {
		until = time.Now().Add(after)
	}
	if p.parted && (until.IsZero() || until.After(p.until)) {
		until = p.until
	}
	return set(until)
}

// depart goes on without a side of which the other has everything.
func (p *pumps) depart(from int, err error) {
	p.mu.Lock()
	parting := p.sides[from].Parting
	first := errors.Is(err, io.EOF) && parting > 0 && !p.parted && !p.over
	if first {
		p.parted, p.until = true, time.Now().Add(parting)
		p.end = End{Side: from, Err: io.EOF}
		_ = p.sides[1-from].Conn.SetReadDeadline(p.until)
	}
	p.mu.Unlock()
	if !first {
		p.finish(End{Side: from, Err: err})
		return
	}
	if half, ok := p.sides[1-from].Conn.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	} else if tcp, ok := listen.TCPConn(p.sides[1-from].Conn); ok {
		_ = tcp.CloseWrite()
	}
}

// Stop implements [Relay].
func (p *pumps) Stop(reason error) {
	p.mu.Lock()
	p.parted = p.parted && p.over
	p.mu.Unlock()
	p.finish(End{Err: reason})
}

// finish stops both pumps. What follows from the orderly end of a side is that end.
func (p *pumps) finish(e End) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.over {
		return
	}
	p.over = true
	if !p.parted {
		p.end = e
	}
	for _, side := range p.sides {
		_ = side.Conn.SetDeadline(time.Unix(1, 0))
	}
}

// close hands over what is left, once both pumps have stopped.
func (p *pumps) close(ended func(End)) {
	var taken [2]bool
	for i, side := range p.sides {
		p.end.rest[i] = rest{held: p.held[i], owed: p.owed[i], take: func() (net.Conn, error) {
			taken[i] = true
			return side.Conn, side.Conn.SetDeadline(time.Time{})
		}}
	}
	ended(p.end)
	for i, side := range p.sides {
		if taken[i] {
			continue
		}
		if tcp, ok := listen.TCPConn(side.Conn); ok && p.end.isReset() {
			_ = tcp.SetLinger(0)
		}
		_ = side.Conn.Close()
	}
}

// bare makes the errors of Go's connections those that the loops have.
func bare(err error) error {
	for _, known := range []error{io.EOF, os.ErrDeadlineExceeded} {
		if errors.Is(err, known) {
			return known
		}
	}
	return err
}
