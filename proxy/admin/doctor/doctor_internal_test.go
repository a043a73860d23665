package doctor

import (
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"
)

func TestPrivilegedPortSuggestsTheCapability(t *testing.T) {
	err := os.NewSyscallError("bind", syscall.EACCES)
	if f := listenResult("rtmp", "tcp", netip.MustParseAddrPort("0.0.0.0:935"), err); f.Level != Bad || !strings.Contains(f.Do, "CAP_NET_BIND_SERVICE") {
		t.Errorf("port 935: %+v; want the capability named", f)
	}
}

func TestWildcardsAreDialedWithoutALookup(t *testing.T) {
	for _, addr := range []string{":80", "0.0.0.0:80", "[::]:80"} {
		if got := dialAddr(addr); got != "127.0.0.1:80" {
			t.Errorf("dialAddr(%s) = %s; want the loopback address", addr, got)
		}
	}
}
