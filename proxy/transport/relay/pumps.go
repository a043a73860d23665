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

	"srsx/proxy/panics"
	"srsx/proxy/transport/listen"
)

const recordSize = 16 << 10 // bytes of a TLS record, the most that a read returns

// pumps is a relay of two goroutines, one for each direction.
type pumps struct {
	sides    [2]Side
	filterMu sync.Mutex

	// Each entry belongs to one pump until both have stopped.
	held, unsent [2][]byte

	// mu guards what follows.
	mu         sync.Mutex
	stopped    bool
	end        End
	halfClosed bool      // end.Side has sent EOF while the other side may continue
	closeAt    time.Time // deadline of the other side
}

func startPumps(sides [2]Side, ended func(End)) Relay {
	p := &pumps{sides: sides}
	go func() {
		var downstream sync.WaitGroup
		downstream.Go(func() { p.pump(Origin) })
		p.pump(Client)
		downstream.Wait()
		p.close(ended)
	}()
	return p
}

// pump copies in one direction.
func (p *pumps) pump(from int) {
	defer panics.Recover(p.Stop)
	side := &p.sides[from]
	to := &p.sides[1-from]
	b := append(make([]byte, 0, recordSize), side.Buffered...)
	for {
		pass, err := p.filter(side, b)
		if pass > 0 {
			n, writeErr := p.write(to, b[:pass])
			if writeErr != nil {
				p.unsent[1-from], p.held[from] = bytes.Clone(b[n:pass]), b[pass:]
				p.finish(End{Side: 1 - from, Writing: true, Err: normalize(writeErr)})
				return
			}
		}
		b = append(b[:0], b[pass:]...)
		if len(b) <= recordSize && cap(b) > 16*recordSize { // a large frame was held back
			b = append(make([]byte, 0, recordSize), b...)
		}
		p.held[from] = b
		if err == nil {
			b, err = p.read(side, b)
		}
		if err != nil {
			p.closeSide(from, err)
			return
		}
	}
}

func (p *pumps) filter(side *Side, b []byte) (pass int, err error) {
	p.filterMu.Lock()
	defer p.filterMu.Unlock()
	return side.filter(b)
}

func (p *pumps) write(to *Side, b []byte) (n int, err error) {
	err = p.setDeadline(to.Conn.SetWriteDeadline, to.WriteTimeout)
	if err != nil {
		return 0, err
	}
	return to.Conn.Write(b)
}

// read appends the side's next bytes to b.
func (p *pumps) read(side *Side, b []byte) ([]byte, error) {
	if err := p.setDeadline(side.Conn.SetReadDeadline, side.ReadTimeout); err != nil {
		return b, err
	}
	if cap(b)-len(b) < 4<<10 {
		b = slices.Grow(b, len(b))
	}
	n, err := side.Conn.Read(b[len(b):cap(b)])
	if n > 0 {
		return b[:len(b)+n], nil // the next read repeats any error
	}
	return b, normalize(err)
}

// setDeadline sets the deadline of the next read or write; 0: none. It fails after the end.
func (p *pumps) setDeadline(set func(time.Time) error, after time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return net.ErrClosed
	}
	var until time.Time
	if after > 0 {
		until = time.Now().Add(after)
	}
	if p.halfClosed && (until.IsZero() || until.After(p.closeAt)) {
		until = p.closeAt
	}
	return set(until)
}

// closeSide half-closes or ends the relay, once a side's last byte is delivered.
func (p *pumps) closeSide(from int, err error) {
	p.mu.Lock()
	halfClose := p.sides[from].HalfCloseTimeout
	first := errors.Is(err, io.EOF) && halfClose > 0 && !p.halfClosed && !p.stopped
	if first {
		p.halfClosed = true
		p.closeAt = time.Now().Add(halfClose)
		p.end = End{Side: from, Err: io.EOF}
		_ = p.sides[1-from].Conn.SetReadDeadline(p.closeAt)
	}
	p.mu.Unlock()
	if !first {
		p.finish(End{Side: from, Err: err})
		return
	}
	_ = listen.CloseWrite(p.sides[1-from].Conn) // the next read reports a failure
}

func (p *pumps) Stop(reason error) {
	p.mu.Lock()
	p.halfClosed = p.halfClosed && p.stopped
	p.mu.Unlock()
	p.finish(End{Err: reason})
}

func (p *pumps) Pause(reason error) {
	p.mu.Lock()
	halfClosed := p.halfClosed
	p.mu.Unlock()
	if !halfClosed {
		p.finish(End{Side: Origin, Err: reason})
	}
}

// finish stops both pumps. After a half-close the reason is always that EOF.
func (p *pumps) finish(e End) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stopped {
		return
	}
	p.stopped = true
	if !p.halfClosed {
		p.end = e
	}
	for i := range p.sides {
		_ = p.sides[i].Conn.SetDeadline(time.Unix(1, 0))
	}
}

// close runs after both pumps have stopped.
func (p *pumps) close(ended func(End)) {
	var taken [2]bool
	for i, side := range p.sides {
		p.end.leftovers[i] = leftover{held: p.held[i], unsent: p.unsent[i], take: func() (net.Conn, error) {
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

// normalize unwraps errors to match those of a relay on a loop.
func normalize(err error) error {
	for _, known := range []error{io.EOF, os.ErrDeadlineExceeded} {
		if errors.Is(err, known) {
			return known
		}
	}
	return err
}
