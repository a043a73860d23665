// Package relay copies bytes between two connections until one of them ends. On Linux, relays run
// on event loops, with or without TLS, and need no goroutine or buffer of their own. Elsewhere they
// use two goroutines each. A [Socket] runs one connection in the same way, for a caller that joins
// more than two.
package relay

import (
	"cmp"
	"errors"
	"net"
	"syscall"
	"time"
)

// The sides of a relay.
const (
	Client = 0
	Origin = 1
)

// Side is one of the two connections that a relay joins.
type Side struct {
	// Conn belongs to the relay after [Engine.Join]. A wrapper around it may be closed once the
	// relay has ended.
	Conn net.Conn
	// Buffered was already read from Conn and is forwarded first.
	Buffered []byte
	// Filter sees the side's bytes, may change them, and returns how many may pass. It sees the rest
	// again with the next read. An error ends the relay after the passed bytes are delivered. It
	// must not block, and never runs concurrently within one relay. Optional.
	Filter func(b []byte) (pass int, err error)
	// MaxHeld is how many bytes Filter may hold back; default 128 KiB.
	MaxHeld int
	// ReadTimeout ends the relay when the side sends nothing for that long; 0: never.
	ReadTimeout time.Duration
	// WriteTimeout ends the relay when a write to the side makes no progress; default 10 s.
	WriteTimeout time.Duration
	// HalfCloseTimeout is how long the other side may keep sending after this side's EOF.
	HalfCloseTimeout time.Duration
}

const defaultMaxHeld = 128 << 10

// ErrHeld means that a filter held back too many bytes.
var ErrHeld = errors.New("relay holds back too much")

func (s *Side) filter(b []byte) (pass int, err error) {
	if s.Filter == nil || len(b) == 0 {
		return len(b), nil
	}
	pass, err = s.Filter(b)
	if len(b)-pass > cmp.Or(s.MaxHeld, defaultMaxHeld) {
		err = ErrHeld
	}
	return pass, err
}

// End describes how a relay ended.
type End struct {
	Side    int  // the side that ended it
	Writing bool // a write to that side failed, not a read
	// Err is io.EOF, [os.ErrDeadlineExceeded], panics.ErrPanic, or an error from a filter, Stop or the system.
	Err error

	leftovers [2]leftover
}

// leftover is what remains of one side after the end.
type leftover struct {
	held   []byte // read from it, not forwarded
	unsent []byte // not yet written to it
	take   func() (net.Conn, error)
}

// isReset reports whether a connection broke. The other one is then reset too.
func (e End) isReset() bool { return errors.As(e.Err, new(syscall.Errno)) }

// Held returns the bytes that a side's filter held back.
func (e End) Held(side int) []byte { return e.leftovers[side].held }

// Take hands a side's connection to the caller, with the bytes that must be written to it first.
// Connections that are not taken are closed when the callback of [Engine.Join] returns.
func (e End) Take(side int) (conn net.Conn, unsent []byte, err error) {
	conn, err = e.leftovers[side].take()
	return conn, e.leftovers[side].unsent, err
}

// Relay is a running relay.
type Relay interface {
	// Stop ends the relay, unless it has already ended.
	Stop(reason error)
	// Pause is Stop for a caller that goes on with the connections. It does nothing after a half-close.
	Pause(reason error)
}

// Engine runs relays. It is safe for concurrent use and needs no shutdown.
type Engine struct {
	loops *loopGroup
}

// New returns an engine that batches the data of all relays for one tick, because waking up costs
// the same for one relay as for hundreds. With 0 it forwards at once.
func New(tick time.Duration) *Engine { return &Engine{loops: newLoopGroup(tick)} }

const defaultWriteTimeout = 10 * time.Second

// Join starts a relay. ended is called once, in a goroutine of its own.
func (e *Engine) Join(client, origin Side, ended func(End)) Relay {
	client.WriteTimeout = cmp.Or(client.WriteTimeout, defaultWriteTimeout)
	origin.WriteTimeout = cmp.Or(origin.WriteTimeout, defaultWriteTimeout)
	sides := [2]Side{client, origin}
	if r := joinOnLoop(e.loops, sides, ended); r != nil {
		return r
	}
	return startPumps(sides, ended)
}
