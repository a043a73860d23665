package rtsp

import (
	"sync"

	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtspwire"
)

// batch is what one event sends to one connection. Sessions share a few, which so stay in the processor's cache.
type batch struct {
	stream    []byte
	datagrams rtspwire.Frames
	sender    datagram.Sender
}

// sendDatagrams takes one channel after the other, because each change of sockets costs a system call.
func (b *batch) sendDatagrams(routes []route) {
	for i := range routes {
		wanted := i ^ 1 // a track's sender report goes before its packets

		for channel, packet := range b.datagrams.All {
			if channel == wanted {
				b.sender.Queue(routes[channel].udp, packet, datagram.Path{})
			}
		}
	}

	b.sender.Flush()
}

var batches sync.Pool //nolint:gochecknoglobals // a pool

// endpoint is a connection on an event loop. The exchange's lock guards it.
type endpoint struct {
	socket  relay.Socket
	pending *batch // nil between two events
	backlog int    // bytes that the connection had not taken at the last flush
}

func (e *endpoint) batch() *batch {
	if e.pending == nil {
		e.pending, _ = batches.Get().(*batch)
	}
	if e.pending == nil {
		e.pending = new(batch)
	}

	return e.pending
}

func (e *endpoint) queue(text []byte) {
	b := e.batch()
	b.stream = append(b.stream, text...)
}

func (e *endpoint) queueFrame(channel int, packet []byte) {
	b := e.batch()
	b.stream = rtspwire.AppendFrame(b.stream, channel, packet)
}

// flush sends the batch with one write, and its datagrams by the routes of their channels.
func (e *endpoint) flush(routes []route) {
	if b := e.pending; b != nil {
		e.socket.Write(b.stream)
		b.sendDatagrams(routes)

		b.stream = b.stream[:0]
		b.datagrams = b.datagrams[:0]
		e.pending = nil
		batches.Put(b)
	}

	e.backlog = e.socket.Backlog()
}

func (e *endpoint) isCongested() bool { return e.backlog >= congestion }

// hangUp delivers the backlog and closes. It blocks.
func (e *endpoint) hangUp() {
	conn, unsent, err := e.socket.Detach()
	if err != nil {
		return
	}
	defer conn.Close()

	sendLast(conn, unsent)
}
