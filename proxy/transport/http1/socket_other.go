//go:build !linux

package http1

import (
	"cmp"
	"io"

	"golang.org/x/sys/unix"
)

const pollHangUp = unix.POLLHUP

func readNow(fd uintptr, b []byte) (int, error)  { return unix.Read(int(fd), b) }
func writeNow(fd uintptr, b []byte) (int, error) { return unix.Write(int(fd), b) }

func writeStart(fd uintptr, b []byte) (int, error) { return writeNow(fd, b) }

// SendFile sends a part of a file as the next bytes of the body.
func (w *Writer) SendFile(file File, offset, size int64) error {
	return w.Copy(io.NewSectionReader(file, offset, size))
}

// Send writes and flushes the next bytes of the body.
func (w *Writer) Send(p []byte) error {
	_, err := w.Write(p)

	return cmp.Or(err, w.Flush())
}

func (w *Writer) relayBody(r *Response) error { return w.Copy(r) }
