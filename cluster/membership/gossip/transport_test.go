package gossip

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"
)

func TestStreamsAreReleasedOnceAndClosedOnShutdown(t *testing.T) {
	tr, err := listen("127.0.0.1:0", "test", netip.MustParseAddr("127.0.0.1"), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = tr.Shutdown() })
	connect := func() (client, server net.Conn) {
		client, err = net.Dial("tcp", tr.advertise.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = client.Close() })
		return client, <-tr.StreamCh()
	}
	_, closed := connect()
	open, _ := connect()

	_ = closed.Close()
	_ = closed.Close()
	if perHost := tr.inbound[tr.advertise.Addr()]; tr.total != 1 || perHost != 1 {
		t.Errorf("%d streams counted, %d for the host; want 1", tr.total, perHost)
	}

	_ = tr.Shutdown()
	_ = open.SetReadDeadline(time.Now().Add(time.Minute))
	_, err = open.Read(make([]byte, 1))
	if !errors.Is(err, io.EOF) {
		t.Errorf("Read after Shutdown = %v; want EOF", err)
	}
}
