package datagram

import (
	"errors"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

const (
	maxMessages = 64
	maxIovecs   = 256
	// maxSegments is UDP_MAX_SEGMENTS of the oldest kernels that have it.
	maxSegments = 64
	// maxMessage is the largest UDP payload over IPv4.
	maxMessage = 1<<16 - 1 - 20 - 8
)

// Sender batches datagrams and drops those that cannot be sent. The zero value is ready, and a nil
// Sender sends each datagram at once. It is not safe for concurrent use.
type Sender struct {
	to       *Socket       // the socket of all queued messages
	queued   int           // messages
	used     int           // iovecs
	sent     int           // messages
	waited   time.Duration // for buffer space, in the last Flush
	runs     [maxMessages]run
	messages [maxMessages]message
	iovecs   [maxIovecs]unix.Iovec
	names    [maxMessages]unix.RawSockaddrInet6 // or Inet4
	control  [maxMessages][sendControlSize]byte
	tail     []byte     // the last iovec; adjacent memory extends it
	part     unix.Iovec // for sendSeparately
}

// run is consecutive datagrams that go out as one message.
type run struct {
	to     Path
	count  int
	size   int // of each datagram; a shorter one ends the run
	total  int
	iovecs int
}

// Queue queues a datagram. b must not change until Flush.
func (o *Sender) Queue(s *Socket, b []byte, to Path) {
	if o == nil {
		_ = s.Send(b, to)
		return
	}
	if len(b) == 0 {
		return // a run cannot hold it, and no protocol here needs it
	}
	if o.to != s || o.used == maxIovecs {
		o.Flush()
		o.to = s
	}
	if o.queued > 0 && o.extendRun(b, to) {
		return
	}
	if o.queued == maxMessages {
		o.Flush()
		o.to = s
	}
	o.runs[o.queued] = run{to: to, count: 1, size: len(b), total: len(b), iovecs: 1}
	o.addIovec(b)
	o.queued++
}

// extendRun adds a datagram to the last run if it fits.
func (o *Sender) extendRun(b []byte, to Path) bool {
	last := &o.runs[o.queued-1]
	endsShort := last.total < last.count*last.size // only the last segment may be shorter
	isFull := last.count == maxSegments || last.total+len(b) > maxMessage
	if len(b) > last.size || endsShort || isFull || last.to != to || !o.to.canSegment.Load() {
		return false
	}
	last.count++
	last.total += len(b)
	if end := len(o.tail); end < cap(o.tail) && &o.tail[:end+1][end] == &b[0] {
		o.tail = o.tail[:end+len(b)]
		o.iovecs[o.used-1].SetLen(len(o.tail))
		return true
	}
	o.addIovec(b)
	last.iovecs++
	return true
}

func (o *Sender) addIovec(b []byte) {
	o.iovecs[o.used].Base = &b[0]
	o.iovecs[o.used].SetLen(len(b))
	o.tail = b
	o.used++
}

// Flush sends what is queued.
func (o *Sender) Flush() {
	if o == nil || o.queued == 0 {
		return
	}
	first := 0
	for i := range o.queued {
		o.fillHeader(i, &o.iovecs[first])
		first += o.runs[i].iovecs
	}
	s := o.to
	s.mu.RLock()
	refused := o.send(uintptr(s.fd))
	s.mu.RUnlock()
	clear(o.iovecs[:o.used]) // let the buffers be collected
	o.to = nil
	o.queued = 0
	o.used = 0
	o.tail = nil
	s.reportRefused(refused)
}

func (o *Sender) fillHeader(i int, first *unix.Iovec) {
	r := &o.runs[i]
	h := &o.messages[i].header
	h.Iov = first
	h.SetIovlen(r.iovecs)
	h.Name = nil
	h.Namelen = 0
	if r.to.Remote.IsValid() {
		h.Name = (*byte)(unsafe.Pointer(&o.names[i]))
		h.Namelen = o.to.putAddress(&o.names[i], r.to.Remote)
	}
	control := o.to.appendSource(o.control[i][:0], r.to.Local)
	if r.count > 1 {
		control = appendSegment(control, r.size)
	}
	h.Control = nil
	if len(control) > 0 {
		h.Control = &o.control[i][0]
	}
	h.SetControllen(len(control))
}

// send returns ECONNREFUSED if the socket reported that for an earlier datagram.
func (o *Sender) send(fd uintptr) (refused error) {
	o.waited = 0
	for o.sent = 0; o.sent < o.queued; {
		n, _, errno := unix.Syscall6(unix.SYS_SENDMMSG, fd, uintptr(unsafe.Pointer(&o.messages[o.sent])),
			uintptr(o.queued-o.sent), unix.MSG_DONTWAIT, 0, 0)
		switch {
		case errno == 0:
			o.sent += int(n)
			if o.to.full.Load() { // avoid writing to a shared cache line each time
				o.to.full.Store(false)
			}
		case errno == unix.EINTR:
		case errno == unix.EBADF:
			return nil
		case errno == unix.ECONNREFUSED && refused == nil:
			refused = errno // this message has not been tried yet
		case errno == unix.EAGAIN:
			if !o.awaitWritable(fd) {
				return refused // the rest is lost
			}
		case o.runs[o.sent].count > 1:
			o.sendSeparately(fd, errno)
			o.sent++
		default:
			o.sent++
		}
	}
	return refused
}

// awaitWritable reports whether the socket became writable. It blocks the loop, so it waits at most 1
// ms for each Flush, and not at all if the socket has been full since the last wait.
func (o *Sender) awaitWritable(fd uintptr) bool {
	const maxWait = time.Millisecond
	if o.to.full.Load() {
		return false
	}
	for o.waited < maxWait {
		began := time.Now()
		left := unix.NsecToTimespec((maxWait - o.waited).Nanoseconds())
		n, err := unix.Ppoll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLOUT}}, &left, nil)
		o.waited += time.Since(began)
		if n > 0 {
			return true
		}
		if err != nil && !errors.Is(err, unix.EINTR) {
			break
		}
	}
	o.to.full.Store(true)
	return false
}

// sendSeparately is for a run that the interface cannot split, or whose datagrams exceed the MTU.
func (o *Sender) sendSeparately(fd uintptr, why unix.Errno) {
	if why == unix.EIO {
		o.to.canSegment.Store(false) // no checksum offload
	}
	r := o.runs[o.sent]
	h := &o.messages[o.sent].header
	iovecs := unsafe.Slice(h.Iov, r.iovecs)
	h.Iov = &o.part
	h.SetIovlen(1)
	h.SetControllen(len(o.to.appendSource(o.control[o.sent][:0], r.to.Local)))
	for _, p := range iovecs {
		for rest := unsafe.Slice(p.Base, p.Len); len(rest) > 0; {
			n := min(len(rest), r.size)
			o.part.Base = &rest[0]
			o.part.SetLen(n)
			_, _, _ = unix.Syscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(h)), unix.MSG_DONTWAIT)
			rest = rest[n:]
		}
	}
	o.part = unix.Iovec{}
}
