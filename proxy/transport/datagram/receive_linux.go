package datagram

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/freeze"
	"srsx/proxy/transport/netloop"
)

const (
	slots       = 32 // datagrams or runs in one read
	slotSize    = maxLength
	controlSize = 128 // bytes, for the local address and the segment size
)

var loops = &netloop.Group[*receiver]{ //nolint:gochecknoglobals // one for the process, like Go's poller
	NewState: newReceiver,
	Size:     func(int) int { return netloop.DatagramLoops() },
}

// reader is the [netloop.Handler] of a socket.
type reader struct {
	socket   *Socket
	receiver *receiver
}

func (r reader) Ready(uint32, time.Time) { r.receiver.serve(r.socket) }

func (reader) Sweep(time.Time) {}

// Abort keeps the socket, which other sessions use too.
func (reader) Abort(error) {}

// message is struct mmsghdr (recvmmsg(2)).
type message struct {
	header unix.Msghdr
	length uint32
}

// receiver holds a loop's buffers for one read and for the sends that it causes.
type receiver struct {
	messages [slots]message
	iovecs   [slots]unix.Iovec
	names    [slots]unix.RawSockaddrInet6 // or Inet4
	control  [slots][controlSize]byte
	content  []byte // all slots; untouched pages take no memory
	out      Sender
}

func newReceiver() *receiver {
	r := &receiver{content: make([]byte, slots*slotSize)}
	for i := range r.messages {
		r.iovecs[i].Base = &r.content[i*slotSize]
		r.iovecs[i].SetLen(slotSize)
		r.messages[i].header.Iov = &r.iovecs[i]
		r.messages[i].header.SetIovlen(1)
	}
	return r
}

// serve reads only once, so that other sockets get their turn.
func (r *receiver) serve(s *Socket) {
	s.serving.Lock()
	defer s.serving.Unlock()
	n, errno := r.read(s)
	switch errno {
	case 0:
		freeze.Await()
		r.deliver(s, n)
	case unix.EAGAIN, unix.EINTR, unix.EBADF:
	default:
		s.reportRefused(errno)
		if !isTransient(errno) {
			time.Sleep(time.Millisecond) // do not spin on a lasting error
		}
	}
}

// read returns EBADF if the socket is stopped or closed.
func (r *receiver) read(s *Socket) (int, unix.Errno) {
	for i := range r.messages {
		h := &r.messages[i].header
		h.Name = nil
		h.Namelen = 0
		if !s.connected {
			h.Name = (*byte)(unsafe.Pointer(&r.names[i]))
			h.Namelen = unix.SizeofSockaddrInet6
		}
		h.Control = &r.control[i][0]
		h.SetControllen(controlSize)
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if s.loop == nil {
		return 0, unix.EBADF
	}
	n, _, errno := unix.Syscall6(unix.SYS_RECVMMSG, uintptr(s.fd), uintptr(unsafe.Pointer(&r.messages[0])), slots, unix.MSG_DONTWAIT, 0, 0)
	return int(n), errno
}

// deliver passes n messages to the handler and flushes its output.
func (r *receiver) deliver(s *Socket, n int) {
	for i := range n {
		m := &r.messages[i]
		path, segment := parseControl(r.control[i][:m.header.Controllen])
		if !s.connected {
			path.Remote = addressOf(&r.names[i])
		}
		content := r.content[i*slotSize:][:m.length]
		if segment <= 0 {
			segment = len(content)
		}
		for len(content) > segment {
			s.handler.call(content[:segment], path, &r.out)
			content = content[segment:]
		}
		s.handler.call(content, path, &r.out)
	}
	r.out.Flush()
}
