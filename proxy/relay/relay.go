// Package relay joins two connections once nobody has to answer on them any more:
// what one side sends goes to the other, byte for byte, until one of them ends.
//
// On Linux a few loops serve all relays between TCP connections. A relay is some
// hundred bytes then, without a goroutine or a buffer of its own, and what arrives
// within a tick is moved in one turn. Other connections, and other systems, have two
// goroutines a relay behind the same interface.
package relay

import (
	"cmp"
	"errors"
	"net"
	"syscall"
	"time"
)

// The sides of a relay, as they are numbered.
const (
	Client = 0
	Origin = 1
)

// Side is one of the two connections that a relay joins.
type Side struct {
	// Conn belongs to the relay from [Engine.Join] on. Whoever wrapped it may close the
	// wrapper once the relay has ended, to give back what belongs to that.
	Conn net.Conn
	// Ahead was read from Conn before. It goes first.
	Ahead []byte
	// Look is shown what the side sends before it goes on, and returns how much of it
	// may: the rest is shown again with what follows. It may change bytes. An error ends
	// the relay once the other side has what may go on. The Looks of one relay are never
	// called at the same time. They must not wait: other relays would, too. nil: all
	// goes on.
	Look func(b []byte) (pass int, err error)
	// Silence ends the relay when the side has sent nothing for as long; 0: never.
	Silence time.Duration
	// Patience is how long the side may take nothing of what it is sent; default 10 s.
	Patience time.Duration
	// Parting is how long the other side may go on once this one has ended in good
	// order; 0: until it has taken what this one sent.
	Parting time.Duration
}

// maxHeld is how much a Look may hold back, in bytes.
const maxHeld = 128 << 10

// ErrHeld means that a Look held back more than it may.
var ErrHeld = errors.New("relay holds back too much")

func (s *Side) filter(b []byte) (pass int, err error) {
	if s.Look == nil || len(b) == 0 {
		return len(b), nil
	}
	if pass, err = s.Look(b); len(b)-pass > maxHeld {
		err = ErrHeld
	}
	return pass, err
}

// End tells how a relay ended.
type End struct {
	Side   int  // whose connection ended it
	Taking bool // it did not take what the other sent
	// Err is io.EOF when the side ended in good order, [os.ErrDeadlineExceeded] when it
	// sent or took nothing for too long, or what a Look, [Relay.Stop] or the system said.
	Err error

	rest [2]rest
}

// rest is what an ended relay leaves of a side.
type rest struct {
	held []byte // it sent, and its Look held back
	owed []byte // the other sent, and it has not taken
	take func() (net.Conn, error)
}

// isReset reports whether a connection broke. The other one is then reset too.
func (e End) isReset() bool { return errors.As(e.Err, new(syscall.Errno)) }

// Held returns what a side had sent and its Look held back.
func (e End) Held(side int) []byte { return e.rest[side].held }

// Take returns a side's connection, which is the caller's from now on, and what has to be
// written to it before anything else. Connections not taken by the time that the function
// given to [Engine.Join] returns are closed.
func (e End) Take(side int) (conn net.Conn, owed []byte, err error) {
	conn, err = e.rest[side].take()
	return conn, e.rest[side].owed, err
}

// Relay is two connections that are joined.
type Relay interface {
	// Stop ends the relay for a reason. It does nothing once the relay has ended.
	Stop(reason error)
}

// Engine moves the bytes of relays. It is safe for concurrent use, and runs nothing while
// there are none.
type Engine struct {
	loops *loopGroup
}

// New returns an engine. For the time of a tick what arrives is collected before it is
// moved: a turn costs much the same whether it serves one relay or hundreds. With 0 it is
// moved at once.
func New(tick time.Duration) *Engine { return &Engine{loops: newLoopGroup(tick)} }

const defaultPatience = 10 * time.Second

// Join starts a relay. ended is called once, in a goroutine of its own.
func (e *Engine) Join(client, origin Side, ended func(End)) Relay {
	client.Patience = cmp.Or(client.Patience, defaultPatience)
	origin.Patience = cmp.Or(origin.Patience, defaultPatience)
	sides := [2]Side{client, origin}
	if r := joinOnLoop(e.loops, sides, ended); r != nil {
		return r
	}
	return startPumps(sides, ended)
}
