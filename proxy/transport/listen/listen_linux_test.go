package listen_test

import (
	"testing"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/listen"
)

func TestConnectionsInheritKeepAliveAndUserTimeout(t *testing.T) {
	_, server := connect(t, newListener(t, listen.Config{}), "hello")
	tcp, ok := listen.TCPConn(server)
	if !ok {
		t.Fatalf("%T is no TCP connection", server)
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	for name, o := range map[string]struct{ level, option, want int }{
		"keepalive":               {unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1},
		"silence before it":       {unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, 15},
		"time between its probes": {unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, 5},
		"probes":                  {unix.IPPROTO_TCP, unix.TCP_KEEPCNT, 3},
		"unacknowledged":          {unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, 30000},
	} {
		if controlErr := raw.Control(func(fd uintptr) {
			if got, err := unix.GetsockoptInt(int(fd), o.level, o.option); err != nil || got != o.want {
				t.Errorf("%s = %d, %v; want %d", name, got, err, o.want)
			}
		}); controlErr != nil {
			t.Fatal(controlErr)
		}
	}
}

func TestQuickAckEndsDelayedAcknowledgements(t *testing.T) {
	_, server := connect(t, newListener(t, listen.Config{}), "hello")
	tcp, _ := listen.TCPConn(server)
	raw, err := tcp.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var quick int
	_ = raw.Control(func(fd uintptr) {
		err = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK, 0)
		if err == nil {
			listen.QuickAck(server)
			quick, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_QUICKACK)
		}
	})
	if err != nil || quick != 1 {
		t.Errorf("TCP_QUICKACK = %d, %v; want 1", quick, err)
	}
}
