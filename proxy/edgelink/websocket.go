package edgelink

import (
	"errors"
	"io"
	"net"
	"net/http"
	"slices"

	"github.com/gobwas/ws"
	"github.com/gobwas/ws/wsutil"

	"srsx/proxy/edgelink/duplex"
)

// framedConn carries a stream of bytes in binary WebSocket frames (RFC 6455), because a load balancer may read them.
// It keeps no frame in memory. One goroutine may read while another writes.
type framedConn struct {
	net.Conn

	frames    wsutil.Reader
	isClient  bool
	isInFrame bool
}

func newFramedConn(conn net.Conn, from io.Reader, side ws.State) *framedConn {
	c := &framedConn{Conn: conn, isClient: side.ClientSide()}
	c.frames = wsutil.Reader{Source: from, State: side, OnIntermediate: c.handleControl}

	return c
}

func acceptWebSocket(w http.ResponseWriter, r *http.Request) (*duplex.Conn, error) {
	conn, buffered, _, err := ws.HTTPUpgrader{Timeout: maxSilence}.Upgrade(r, w)
	if err != nil {
		if conn != nil {
			_ = conn.Close()
		}

		return nil, err
	}

	framed := newFramedConn(conn, buffered.Reader, ws.StateServerSide)

	return duplex.New(framed, framed, maxSilence), nil
}

// Read implements [io.Reader].
func (c *framedConn) Read(p []byte) (int, error) {
	for !c.isInFrame {
		header, err := c.frames.NextFrame()
		if err == nil && header.OpCode.IsControl() {
			err = c.handleControl(header, &c.frames)
		}
		if err != nil {
			return 0, err
		}

		c.isInFrame = header.OpCode.IsData()
	}

	n, err := c.frames.Read(p)
	if errors.Is(err, io.EOF) { // of one message
		c.isInFrame = false
		return n, nil
	}

	return n, err
}

func (c *framedConn) handleControl(header ws.Header, body io.Reader) error {
	payload, err := io.ReadAll(body) // the reader allows 125 bytes

	switch {
	case err != nil:
		return err
	case header.OpCode == ws.OpClose:
		return duplex.ErrClosed
	case header.OpCode == ws.OpPing:
		return c.send(ws.NewPongFrame(payload))
	default:
		return nil
	}
}

// Write implements [io.Writer]. Its messages are small, because load balancers limit their size.
func (c *framedConn) Write(p []byte) (n int, err error) {
	const maxMessage = 16 << 10 // bytes

	for message := range slices.Chunk(p, maxMessage) {
		err = c.send(ws.NewBinaryFrame(message))
		if err != nil {
			return n, err
		}

		n += len(message)
	}

	return n, nil
}

// send takes a single write, so that a pong cannot fall into another frame.
func (c *framedConn) send(frame ws.Frame) error {
	if c.isClient {
		frame = ws.MaskFrame(frame)
	}

	_, err := c.Conn.Write(ws.MustCompileFrame(frame))

	return err
}
