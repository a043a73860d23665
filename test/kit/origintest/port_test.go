package origintest_test

import (
	"errors"
	"net/netip"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/test/kit/origintest"
)

func TestKilledOriginReservesItsPorts(t *testing.T) {
	o := origintest.Start(t, origintest.Config{})
	o.Kill()
	for _, addr := range []string{o.RTMP(), o.HTTP(), o.API()} {
		fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
		if err != nil {
			t.Fatal(err)
		}
		defer unix.Close(fd) //nolint:errcheck // a descriptor
		at := netip.MustParseAddrPort(addr)
		err = unix.Bind(fd, &unix.SockaddrInet4{Port: int(at.Port()), Addr: at.Addr().As4()})
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Errorf("bind to %s = %v; want it taken", addr, err)
		}
	}
	o.Restart(t)
}
