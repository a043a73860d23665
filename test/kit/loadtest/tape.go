package loadtest

import (
	"context"
	"net"
)

// tape records the bytes read from a connection, so that the media decoder can replay them. The
// command reader reads ahead, and chunk headers depend on earlier chunks.
type tape struct {
	net.Conn

	recorded []byte
}

// Read reads and records.
func (t *tape) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	t.recorded = append(t.recorded, b[:n]...)
	return n, err
}

// afterHandshake returns the bytes that followed C0 to C2, or S0 to S2.
func (t *tape) afterHandshake() []byte { return t.recorded[1+2*1536:] }

// DialContext dials addr and returns t as the connection.
func (t *tape) DialContext(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	t.Conn, err = (&net.Dialer{}).DialContext(ctx, network, addr)
	return t, err
}
