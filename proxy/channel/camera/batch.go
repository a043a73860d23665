package camera

import (
	"bufio"
	"net"
	"time"
)

const (
	// batchTime is the most that batches add to the delay. It is no multiple of a usual picture's time, so some
	// pictures do not wait, and the timeline learns the true delay.
	batchTime = 45 * time.Millisecond
	batchSize = 16 << 10 // bytes
)

// batchedConn reads a playing camera once in each batchTime, and all cameras at the same moment. A wake-up for
// each RTP packet would cost more than all other work.
type batchedConn struct {
	net.Conn

	paced pacedReader
	batch *bufio.Reader
}

func newBatchedConn(conn net.Conn) *batchedConn {
	c := &batchedConn{Conn: conn, paced: pacedReader{conn: conn}}
	c.batch = bufio.NewReaderSize(&c.paced, batchSize)

	return c
}

// Read implements [net.Conn].
func (c *batchedConn) Read(p []byte) (int, error) { return c.batch.Read(p) }

// pacedReader waits for the next batch once it has emptied its socket.
type pacedReader struct {
	conn      net.Conn
	isPlaying bool
	next      time.Time
}

// Read implements [io.Reader].
func (r *pacedReader) Read(p []byte) (int, error) {
	time.Sleep(time.Until(r.next))

	n, err := r.conn.Read(p)
	if n < len(p) && r.isPlaying {
		now := time.Now()
		r.next = now.Add(batchTime - time.Duration(now.UnixNano())%batchTime)
	}

	return n, err
}
