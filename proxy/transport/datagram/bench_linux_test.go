package datagram

import (
	"testing"

	"golang.org/x/sys/unix"
)

// BenchmarkSender sends frames of six datagrams to a port that is never read.
func BenchmarkSender(b *testing.B) {
	sink, err := Listen(b.Context(), "127.0.0.1:0", "sink")
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = sink.Close() }()
	s, err := Dial(sink.Addr(), nil)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	_ = unix.SetsockoptInt(sink.fd, unix.SOL_SOCKET, unix.SO_RCVBUF, 1) // full at once
	const frame, datagram = 6, 1332
	content := make([]byte, frame*datagram)
	var out Sender
	b.ReportAllocs()
	b.SetBytes(int64(len(content)))
	for b.Loop() {
		for i := range frame {
			out.Queue(s, content[i*datagram:][:datagram], Path{})
		}
		out.Flush()
	}
}
