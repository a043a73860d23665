package agent_test

import (
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"srsx/cmd/srsx/command"
	"srsx/test/kit/agenttest"
)

// A peer that cannot accept must exit, even with open sessions.
func TestADyingListenerEndsTheProcess(t *testing.T) {
	t.Parallel()
	for _, flag := range []string{"rtmp", "http", "api", "system-api", "pprof"} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			p, _ := withEncoder(t, agenttest.Options{Env: map[string]string{"GO_PPROF": "127.0.0.1:0"}})
			addr := ""
			for _, line := range p.Logged("listening") {
				if line["for"] == flag {
					addr, _ = line["addr"].(string)
				}
			}
			killListener(t, addr)
			code := p.Wait(t)
			lines := strings.Split(strings.TrimSpace(p.Log.String()), "\n")
			last := lines[len(lines)-1]
			want := "-" + flag
			if flag == "pprof" {
				want = "GO_PPROF"
			}
			if code != command.ExitFailed || !strings.HasPrefix(last, "srsx: "+want+": listener "+addr) {
				t.Errorf("exit code = %d, last line %q; want %d and %s with its reason", code, last, command.ExitFailed, want)
			}
		})
	}
}

// killListener shuts down the socket of a test peer's listener.
func killListener(t *testing.T, addr string) {
	t.Helper()
	_, text, err := net.SplitHostPort(addr)
	if err != nil {
		t.Fatalf("address of the listener %q: %v", addr, err)
	}
	port, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		fd, err := strconv.Atoi(f.Name())
		if err != nil {
			continue
		}
		if listens, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_ACCEPTCONN); err != nil || listens == 0 {
			continue
		}
		if at, err := unix.Getsockname(fd); err == nil {
			if a, ok := at.(*unix.SockaddrInet4); ok && a.Port == port {
				if err := unix.Shutdown(fd, unix.SHUT_RD); err != nil {
					t.Fatal(err)
				}
				return
			}
		}
	}
	t.Fatalf("no listener at %s", addr)
}
