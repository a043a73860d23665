package admit

import (
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestViewerThatWaitsForTheOriginIsNotBehind(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()

	conn, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()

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
