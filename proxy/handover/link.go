// Package handover joins two processes of one peer while one takes the place of the
// other: the predecessor, whose sessions run out, and its successor, who has the ports and
// decides. What the predecessor knew passes over once; from then on the successor holds,
// shows and ends the predecessor's sessions as if they were its own.
package handover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/routing"
)

// Estate is what a predecessor leaves.
type Estate struct {
	// Epoch is the run of the peer as its cluster knows it, which goes on. 0: there is none.
	Epoch uint64 `json:"epoch,omitempty"`
	// State is what a peer alone knew; see local.Balancer.SaveState.
	State    []byte            `json:"state,omitempty"`
	Sessions []routing.Running `json:"sessions,omitempty"`
	// Playlists is the numbering of HLS; see continuity.Tracker.Save.
	Playlists []byte `json:"playlists,omitempty"`
}

// message is what the two say to each other, a line of JSON each. One of its fields is
// set. They may be of different versions: what one does not know it ignores.
type message struct {
	// In this order, each once, by turns. The successor begins.
	Ready   bool    `json:"ready,omitempty"`   // all that can fail before has succeeded
	Estate  *Estate `json:"estate,omitempty"`  // the predecessor decides nothing any more
	Serving bool    `json:"serving,omitempty"` // the successor can serve
	Yours   bool    `json:"yours,omitempty"`   // the predecessor passes on what is not its own
	Reading bool    `json:"reading,omitempty"` // the successor reads the UDP ports

	// From then on.
	News   *news   `json:"news,omitempty"`   // to the successor
	Want   *want   `json:"want,omitempty"`   // to the successor
	Answer *answer `json:"answer,omitempty"` // to the predecessor
	End    *end    `json:"end,omitempty"`    // to the predecessor
}

// news is what has become of the predecessor's sessions.
type news struct {
	Begun   []routing.Running   `json:"begun,omitempty"`
	Carried map[uint64][2]int64 `json:"carried,omitempty"` // bytes in and out since the last news, by id
	Ended   []uint64            `json:"ended,omitempty"`
}

func (n *news) isEmpty() bool { return len(n.Begun)+len(n.Carried)+len(n.Ended) == 0 }

// want is a client who had connected before, and now says what it wants.
type want struct {
	ID   uint64        `json:"id"`
	Want lb.Want       `json:"want"`
	Wait time.Duration `json:"wait"`
}

type answer struct {
	ID      uint64   `json:"id"`
	Lease   lb.Lease `json:"lease"`
	Refused string   `json:"refused,omitempty"` // why there is no lease
}

// end asks the predecessor to end a session.
type end struct {
	ID     uint64 `json:"id"`
	Reason string `json:"reason"`
}

// reason is the error that a text was.
func (e end) reason() error {
	for _, known := range []error{
		proxy.ErrMoved, proxy.ErrForgotten, proxy.ErrDrained, proxy.ErrRemoved, proxy.ErrKicked, proxy.ErrShutdown,
	} {
		if known.Error() == e.Reason {
			return known
		}
	}
	return errors.New(e.Reason)
}

// link carries messages. One goroutine at a time receives.
type link struct {
	conn  net.Conn
	in    *json.Decoder
	early []message // that came before the turn of others

	mu  sync.Mutex // guards out
	out *json.Encoder
}

func newLink(conn net.Conn) link {
	return link{conn: conn, in: json.NewDecoder(conn), out: json.NewEncoder(conn)}
}

// sendTimeout is for a process that hangs; the state of a million streams passes in less.
const sendTimeout = 30 * time.Second

func (l *link) send(m message) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	return l.out.Encode(m)
}

// receive returns the next message.
func (l *link) receive(ctx context.Context) (m message, err error) {
	if len(l.early) > 0 {
		m, l.early = l.early[0], l.early[1:]
		return m, nil
	}
	return l.read(ctx)
}

func (l *link) read(ctx context.Context) (m message, err error) {
	defer context.AfterFunc(ctx, func() { _ = l.conn.SetReadDeadline(time.Unix(1, 0)) })()
	if err = l.in.Decode(&m); ctx.Err() != nil {
		return m, context.Cause(ctx)
	}
	return m, err
}

// turn returns the message that is due. Others are for later.
func (l *link) turn(ctx context.Context, due func(message) bool) (message, error) {
	for {
		m, err := l.read(ctx)
		if err != nil {
			return m, fmt.Errorf("handover: %w", err)
		}
		if due(m) {
			return m, nil
		}
		l.early = append(l.early, m)
	}
}

// Close ends the link. The other process goes on by itself.
func (l *link) Close() error { return l.conn.Close() }
