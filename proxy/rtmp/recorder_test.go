package rtmp_test

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
	"github.com/bluenviron/gortmplib/pkg/handshake"

	"srsx/lb"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/routertest"
)

// recorder is an origin that records its input. It shares no code with the product, so a common bug
// cannot hide.
type recorder struct{ *mediatest.Recorder }

func record(t *testing.T, onStart func(net.Conn, string)) recorder {
	t.Helper()
	return recorder{mediatest.Record(t, onStart)}
}

func (r recorder) origin() lb.Origin { return routertest.StaticOrigin("o", r.Addr, "") }

// replay does the handshake, sends a script and discards input until EOF.
func replay(t *testing.T, addr string, script []byte) {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	if err := clientHandshake(conn); err != nil {
		t.Fatal(err)
	}
	var reading sync.WaitGroup
	reading.Go(func() { _, _ = io.Copy(io.Discard, conn) })
	if _, err := conn.Write(script); err != nil {
		t.Errorf("send the script: %v", err)
	}
	_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // always TCP
	reading.Wait()
}

// clientHandshake does the client's handshake with gortmplib.
func clientHandshake(conn net.Conn) error {
	_, _, err := handshake.DoClient(conn, false, false)
	return err
}

// amf encodes values with gortmplib.
func amf(values ...any) []byte {
	b, err := amf0.Data(values).Marshal()
	if err != nil {
		panic(err)
	}
	return b
}

func u32(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }
