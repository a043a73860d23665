package handover

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/quality"
	"srsx/proxy/session/routing"
)

const (
	// readyTimeout limits the successor's start: reading its configuration and opening its ports.
	readyTimeout = 30 * time.Second
	// stepTimeout limits each later step, which may include opening the backend.
	stepTimeout = time.Minute
	// sendTimeout is for a process that hangs. The state of a million streams takes less.
	sendTimeout = 30 * time.Second
	// updateInterval is much shorter than the time a placement outlives its last session.
	updateInterval = 250 * time.Millisecond
)

// State is passed once from the predecessor to the successor.
type State struct {
	Epoch     uint64            `json:"epoch,omitempty"` // under which the peer holds its placements
	Snapshot  []byte            `json:"state,omitempty"` // of the balancer, for -lb memory
	Sessions  []routing.Running `json:"sessions,omitempty"`
	Graces    []routing.Grace   `json:"graces,omitempty"`    // of the publishers that were lost just before
	Playlists []byte            `json:"playlists,omitempty"` // HLS sequence numbers and last playlists
	Segments  []byte            `json:"segments,omitempty"`  // HLS segments from around a move
	Visits    []byte            `json:"visits,omitempty"`    // clients that may reconnect with an expired address
	Channels  []lb.Stream       `json:"channels,omitempty"`  // that the predecessor runs until the successor asks for them
	Cuts      []byte            `json:"cuts,omitempty"`      // the clients that a drain under way has yet to report
}

// message is one line of JSON with one field set. Unknown fields are ignored.
type message struct {
	// The handshake, in this order. The successor begins, and the two alternate.
	Ready      bool   `json:"ready,omitempty"`   // configuration and ports are good
	State      *State `json:"estate,omitempty"`  // the predecessor has closed its backend
	Serving    bool   `json:"serving,omitempty"` // the successor has opened its backend
	Forwarding bool   `json:"yours,omitempty"`   // the predecessor forwards unknown datagrams
	Reading    bool   `json:"reading,omitempty"` // the successor reads the UDP ports

	// To the successor.
	Update   *update           `json:"news,omitempty"`
	Acquire  *acquireRequest   `json:"want,omitempty"`
	Reports  []report          `json:"reports,omitempty"`
	Readings *quality.Readings `json:"readings,omitempty"`
	Response *call             `json:"response,omitempty"`

	// To the predecessor.
	Reply    *acquireReply `json:"answer,omitempty"`
	End      *endRequest   `json:"end,omitempty"`
	Changes  []change      `json:"changes,omitempty"`
	Question *call         `json:"question,omitempty"`
}

// update lists the changes in the predecessor's sessions.
type update struct {
	Started []routing.Running   `json:"begun,omitempty"`
	Bytes   map[uint64][2]int64 `json:"carried,omitempty"` // in and out since the last update, by id
	Moved   []routing.Running   `json:"moved,omitempty"`   // to another origin or placement
	Ended   []uint64            `json:"ended,omitempty"`
}

func (u *update) isEmpty() bool { return len(u.Started)+len(u.Bytes)+len(u.Moved)+len(u.Ended) == 0 }

// acquireRequest asks for the origin of a client that connected to the predecessor before the
// handover and named its stream after it.
type acquireRequest struct {
	ID   uint64        `json:"id"`
	Want lb.Want       `json:"want"`
	Wait time.Duration `json:"wait"`
}

type acquireReply struct {
	ID      uint64   `json:"id"`
	Lease   lb.Lease `json:"lease"`
	Refused string   `json:"refused,omitempty"` // why there is no lease
}

// endRequest asks the predecessor to end a session.
type endRequest struct {
	ID     uint64 `json:"id"`
	Reason string `json:"reason"`
}

// reason maps the text back to its error value.
func (e endRequest) reason() error {
	for _, known := range []error{
		proxy.ErrMoved, proxy.ErrForgotten, proxy.ErrDrained, proxy.ErrRemoved, proxy.ErrKicked, proxy.ErrRevoked, proxy.ErrTokenRemoved,
		proxy.ErrEdgeRemoved, proxy.ErrLocked, proxy.ErrShowEnded, proxy.ErrShutdown, proxy.ErrOriginLost, proxy.ErrReplaced,
	} {
		if known.Error() == e.Reason {
			return known
		}
	}

	if detail, found := strings.CutPrefix(e.Reason, proxy.ErrNextShow.Error()); found {
		return fmt.Errorf("%w%s", proxy.ErrNextShow, detail)
	}

	return errors.New(e.Reason)
}

// controlConn carries the messages between the two processes. Only one goroutine may receive at a time.
type controlConn struct {
	conn    net.Conn
	in      *json.Decoder
	backlog []message // received during the handshake, but not part of it

	mu  sync.Mutex // guards out
	out *json.Encoder
}

func newControlConn(conn net.Conn) controlConn {
	return controlConn{conn: conn, in: json.NewDecoder(conn), out: json.NewEncoder(conn)}
}

func (c *controlConn) send(m message) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err != nil {
		return err
	}
	return c.out.Encode(m)
}

func (c *controlConn) receive(ctx context.Context) (m message, err error) {
	if len(c.backlog) > 0 {
		m = c.backlog[0]
		c.backlog = c.backlog[1:]
		return m, nil
	}
	return c.read(ctx)
}

func (c *controlConn) read(ctx context.Context) (m message, err error) {
	defer context.AfterFunc(ctx, func() { _ = c.conn.SetReadDeadline(time.Unix(1, 0)) })()
	err = c.in.Decode(&m)
	if ctx.Err() != nil {
		return m, context.Cause(ctx)
	}
	return m, err
}

// exchange is one step of the handshake: it sends m and waits for the expected message.
func (c *controlConn) exchange(ctx context.Context, m message, expected func(message) bool) (message, error) {
	if err := c.send(m); err != nil {
		return message{}, fmt.Errorf("handover: %w", err)
	}
	return c.await(ctx, stepTimeout, expected)
}

func (c *controlConn) await(ctx context.Context, timeout time.Duration, expected func(message) bool) (message, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for {
		m, err := c.read(ctx)
		if err != nil {
			return m, fmt.Errorf("handover: %w", err)
		}
		if expected(m) {
			return m, nil
		}
		c.backlog = append(c.backlog, m)
	}
}
