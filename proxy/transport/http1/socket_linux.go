package http1

import (
	"cmp"
	"errors"
	"io"
	"runtime"
	"sync"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/netloop"
)

const (
	pollHangUp = unix.POLLRDHUP

	minSplice   = 64 << 10 // bytes; copying is cheaper below that
	pipeSize    = 1 << 20  // bytes; the kernel may give less
	spliceFlags = unix.SPLICE_F_MOVE | unix.SPLICE_F_NONBLOCK
)

// readNow and writeNow never block, and bypass the scheduler.
func readNow(fd uintptr, b []byte) (int, error)  { return withError(netloop.Read(int32(fd), b)) }
func writeNow(fd uintptr, b []byte) (int, error) { return withError(netloop.Write(int32(fd), b)) }

// writeStart is writeNow for bytes that can wait for the next ones, and share their packet.
func writeStart(fd uintptr, b []byte) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SENDTO, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(len(b)), unix.MSG_MORE|unix.MSG_NOSIGNAL, 0, 0)

	return withError(int(n), errno)
}

func withError(n int, errno unix.Errno) (int, error) {
	if errno != 0 {
		return 0, errno
	}
	return n, nil
}

// SendFile sends a part of a file as the next bytes of the body, without a copy if possible.
func (w *Writer) SendFile(file File, offset, size int64) error {
	if !w.maySendDirect() {
		return w.Copy(io.NewSectionReader(file, offset, size))
	}

	err := w.flushBefore(size)
	if err != nil {
		return err
	}

	return w.sendDirect(int(size), func(fd, size int) (int, error) {
		if !file.IsInMemory {
			return unix.Sendfile(fd, int(file.Fd()), &offset, size)
		}

		n, _, errno := unix.RawSyscall6(unix.SYS_SENDFILE, uintptr(fd), file.Fd(), uintptr(unsafe.Pointer(&offset)), uintptr(size), 0, 0)

		return withError(int(n), errno)
	})
}

// Send writes and flushes the next bytes of the body. Many of them go to the socket without a copy into the buffer.
func (w *Writer) Send(p []byte) error {
	if len(p) <= bufferSize || !w.maySendDirect() {
		_, err := w.Write(p)
		return cmp.Or(err, w.Flush())
	}

	err := w.flushBefore(int64(len(p)))
	if err != nil {
		return err
	}

	return w.sendDirect(len(p), func(fd, left int) (int, error) { return writeNow(uintptr(fd), p[len(p)-left:]) })
}

func (w *Writer) maySendDirect() bool {
	return w.conn.plain && w.Length >= 0 && w.HasBody() && w.Editor == nil
}

// flushBefore lets the head share a packet with the next size bytes.
func (w *Writer) flushBefore(size int64) error {
	w.conn.raw.sendsMore = size > 0
	err := w.Flush()
	w.conn.raw.sendsMore = false

	return err
}

// relayBody sends the rest of a body, of which nothing is buffered if its length is known. It
// splices a long one from socket to socket.
func (w *Writer) relayBody(r *Response) error {
	if r.left < minSplice || !w.conn.plain || !r.conn.plain || w.Editor != nil {
		return w.Copy(r)
	}
	p, err := getPipe()
	if err != nil {
		return w.Copy(r)
	}
	for r.left > 0 {
		err = w.spliceOnce(r, p)
		if err != nil {
			p.cleanup.Stop()
			p.close() // it may not be empty
			return err
		}
	}
	pipes.Put(p)
	return nil
}

func (w *Writer) spliceOnce(r *Response, p *pipe) error {
	n, err := r.conn.timed(func() (int, error) {
		return whenReady(r.conn.socket.Read, int(min(r.left, pipeSize)), p.fillFrom)
	})
	if err != nil {
		return OriginFailure(err)
	}
	r.advance(n)
	return w.sendDirect(n, p.drainTo)
}

// moveFunc is a system call that moves at most size bytes from or to a socket.
type moveFunc func(fd, size int) (int, error)

// sendDirect calls move until size bytes have gone to the client. As in send, the first try needs no deadline.
func (w *Writer) sendDirect(size int, move moveFunc) error {
	if w.conn.direct != nil && w.conn.ctx.Err() == nil {
		n, err := move(int(w.conn.raw.fd), size)
		if err == nil { // an error shows again below
			size -= n
			w.count(n)
		}
	}

	for size > 0 {
		w.conn.extendWriteDeadline()
		n, err := whenReady(w.conn.socket.Write, size, move)
		if err != nil {
			return w.conn.checkWrite(err)
		}
		size -= n
		w.count(n)
	}
	return nil
}

// whenReady calls move once a socket is ready. wait is the Read or Write of its RawConn.
func whenReady(wait func(func(fd uintptr) bool) error, size int, move moveFunc) (n int, err error) {
	waitErr := wait(func(fd uintptr) bool {
		for n, err = move(int(fd), size); errors.Is(err, unix.EINTR); {
			n, err = move(int(fd), size)
		}
		return !errors.Is(err, unix.EAGAIN)
	})
	err = cmp.Or(waitErr, err)
	if err == nil && n == 0 {
		err = io.ErrUnexpectedEOF
	}
	return n, err
}

// pipes holds empty pipes: creating and closing one costs a tenth of a segment.
var pipes sync.Pool //nolint:gochecknoglobals // a free list

type pipe struct {
	pipeEnds

	cleanup runtime.Cleanup // closes it when the pool drops it
}

type pipeEnds struct{ read, write int }

func getPipe() (*pipe, error) {
	if p, ok := pipes.Get().(*pipe); ok {
		return p, nil
	}
	var fds [2]int
	if err := unix.Pipe2(fds[:], unix.O_CLOEXEC|unix.O_NONBLOCK); err != nil {
		return nil, err
	}
	_, _ = unix.FcntlInt(uintptr(fds[1]), unix.F_SETPIPE_SZ, pipeSize)
	p := &pipe{read: fds[0], write: fds[1]}
	p.cleanup = runtime.AddCleanup(p, pipeEnds.close, p.pipeEnds)
	return p, nil
}

func (p pipeEnds) fillFrom(fd, size int) (int, error) { return spliceNow(fd, p.write, size) }
func (p pipeEnds) drainTo(fd, size int) (int, error)  { return spliceNow(p.read, fd, size) }

// spliceNow never blocks, and bypasses the scheduler.
func spliceNow(from, to, size int) (int, error) {
	n, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(from), 0, uintptr(to), 0, uintptr(size), spliceFlags)

	return withError(int(n), errno)
}

func (p pipeEnds) close() {
	_ = unix.Close(p.read)
	_ = unix.Close(p.write)
}
