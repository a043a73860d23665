package origintest

import (
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// holdPort reserves a loopback port by binding it without listening, so that a killed origin can
// restart on it.
func holdPort(port string) (free func()) {
	syscall.ForkLock.RLock()
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fd)
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return func() {}
	}
	number, _ := strconv.Atoi(port)
	// Go's listeners also set SO_REUSEADDR, so they can still bind this port by number.
	_ = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1)
	_ = unix.Bind(fd, &unix.SockaddrInet4{Port: number, Addr: [4]byte{127, 0, 0, 1}})
	return func() { _ = unix.Close(fd) }
}
