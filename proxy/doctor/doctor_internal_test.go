package doctor

import (
	"os"
	"strings"
	"syscall"
	"testing"
)

// Who ends another process gets no nearer to a port that takes a privilege.
func TestPortsThatTakeAPrivilege(t *testing.T) {
	err := os.NewSyscallError("bind", syscall.EACCES)
	if f := listenResult("port rtmp", "ss -ltnp", "rtmp", ":935", nil, err); f.Level != Bad || !strings.Contains(f.Do, "CAP_NET_BIND_SERVICE") {
		t.Errorf("port 935: %+v; want the capability named", f)
	}
}
