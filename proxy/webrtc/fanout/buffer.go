package fanout

import (
	"sync"

	"github.com/pion/rtp"

	"srsx/proxy/transport/datagram"
	"srsx/proxy/webrtc/secure"
)

const sendBufferSize = 128 << 10 // bytes: two batched sends of maximum size

// sendBuffer is one goroutine's scratch space. Adjacent packets for one viewer leave in one send.
type sendBuffer struct {
	out    datagram.Sender
	data   [sendBufferSize]byte
	used   int
	header rtp.Header // reused by encryption
}

var sendBuffers = sync.Pool{New: func() any { return new(sendBuffer) }} //nolint:gochecknoglobals // shared by all streams

// reserve returns space for a packet. Committed packets stay valid until flush.
func (buf *sendBuffer) reserve(size int) []byte {
	if buf.used+size+secure.Overhead > len(buf.data) {
		buf.flush()
	}
	return buf.data[buf.used : buf.used+size]
}

func (buf *sendBuffer) commit(size int) { buf.used += size }

func (buf *sendBuffer) flush() {
	buf.out.Flush()
	buf.used = 0
}
