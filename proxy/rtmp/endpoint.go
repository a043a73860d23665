package rtmp

import (
	"time"

	"srsx/proxy/panics"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// endpoint is one connection of an [exchange] on an event loop. The exchange's lock guards it.
type endpoint struct {
	socket  relay.Socket
	out     rtmpwire.Encoder
	backlog int // bytes that the connection had not taken at the last flush
	reading bool
	closed  bool
	in      rtmpwire.Decoder
}

// attach takes over a connection from the command phase. It returns the bytes that were read ahead.
// maxMessage bounds what the other end may send, in bytes.
func (e *endpoint) attach(engine *relay.Engine, conn *rtmpwire.Conn, maxMessage int, config relay.SocketConfig) (ahead []byte) {
	_ = conn.Flush() // the socket gets any error again
	e.out = rtmpwire.NewEncoder(conn.ChunkSize())
	e.in, ahead = conn.Detach(maxMessage)
	e.socket = engine.Attach(conn.Conn, config)
	return ahead
}

// flush writes the queued messages, and updates the backlog.
func (e *endpoint) flush() {
	if e.out.Len() > 0 || e.backlog > 0 {
		e.out.Flush(e.socket.Write)
		e.backlog = e.socket.Backlog()
	}
}

func (e *endpoint) setReading(reading bool) { //nolint:revive // the bool is state, not a mode
	if reading != e.reading {
		e.reading = reading
		e.socket.SetReading(reading)
	}
}

// hangUp delivers the backlog and closes in order. It blocks.
func (e *endpoint) hangUp(writeTimeout, closeTimeout time.Duration) {
	conn, unsent, err := e.socket.Detach()
	if err != nil {
		return
	}
	defer conn.Close()
	defer panics.Recover(nil)
	_ = conn.SetWriteDeadline(time.Now().Add(writeTimeout)) // the write reports a closed connection
	_, err = conn.Write(unsent)
	if err == nil {
		linger(conn, closeTimeout)
	}
}
