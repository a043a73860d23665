package relay_test

import (
	"io"
	"net"
	"testing"

	"srsx/proxy/transport/relay"
)

// BenchmarkRelay passes frames of 8 KB, each when the one before has arrived.
func BenchmarkRelay(b *testing.B) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	pair := func() (mine, theirs net.Conn) {
		mine, err = net.Dial("tcp", ln.Addr().String())
		if err == nil {
			theirs, err = ln.Accept()
		}
		if err != nil {
			b.Fatal(err)
		}
		return mine, theirs
	}
	for _, by := range []string{"loops", "goroutines"} {
		b.Run(by, func(b *testing.B) {
			client, near := pair()
			defer client.Close()
			origin, far := pair()
			defer origin.Close()
			if by == "goroutines" {
				near = wrappedConn{near}
				far = wrappedConn{far}
			}
			joined := newPipe(relay.New(0), [2]net.Conn{near, far}, [2]relay.SocketConfig{})
			frame := make([]byte, 8<<10)
			b.SetBytes(int64(len(frame)))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := client.Write(frame); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(origin, frame); err != nil {
					b.Fatal(err)
				}
			}
			joined.Stop(io.EOF)
		})
	}
}
