package admit

import (
	"net"
	"net/netip"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// unreadConn returns a connection whose other end reads nothing.
func unreadConn(t *testing.T) *net.TCPConn {
	t.Helper()

	listener, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })

	conn, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(netip.MustParseAddrPort(listener.Addr().String())))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	return conn
}

func TestViewerThatWaitsForTheOriginIsNotBehind(t *testing.T) {
	conn := unreadConn(t)

	synctest.Test(t, func(t *testing.T) {
		var d downloads
		d.notePlaylist(2*time.Second, 1)
		d.begin(conn)
		time.Sleep(5 * time.Second)

		if link, behind := d.ViewerLink(); behind != 0 || !link.Stale {
			t.Errorf("%s behind, stale = %t; want the blame upstream, since nothing waits to be sent", behind, link.Stale)
		}
	})
}

// On a long line, a playlist is in flight for much of the time between two segments.
func TestPlaylistOnItsWayIsNoDownload(t *testing.T) {
	conn := unreadConn(t)

	synctest.Test(t, func(t *testing.T) {
		var d downloads
		d.notePlaylist(4*time.Second, 1)
		d.begin(conn)
		d.end()
		d.ViewerLink() // it has the segment, and rests

		fill(t, conn)
		d.ViewerLink()
		time.Sleep(2 * time.Second)

		if _, behind := d.ViewerLink(); behind != 0 {
			t.Errorf("%s behind, although it has asked for no segment", behind)
		}

		d.begin(conn)
		d.end()
		time.Sleep(5 * time.Second)

		if _, behind := d.ViewerLink(); behind != time.Second {
			t.Errorf("%s behind with a segment that does not arrive; want 1s", behind)
		}
	})
}

// fill writes until the kernel takes no more.
func fill(t *testing.T, conn *net.TCPConn) {
	t.Helper()

	raw, err := conn.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}

	err = raw.Control(func(fd uintptr) {
		var failed error
		for failed == nil {
			_, failed = syscall.Write(int(fd), make([]byte, 1<<20))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
}
