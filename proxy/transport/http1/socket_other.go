//go:build !linux

package http1

import (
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

func (w *Writer) relayBody(r *Response) error { return w.Copy(r) }
