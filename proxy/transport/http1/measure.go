package http1

import "net"

// Conn returns the client's connection, so that it can be measured. Do not read or write it.
func (w *Writer) Conn() net.Conn { return w.conn.Conn }

// Conn is like [Writer.Conn], for the origin's connection. It returns nil after Close.
func (r *Response) Conn() net.Conn {
	if r.conn == nil {
		return nil
	}
	return r.conn.Conn
}
