package peertest

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// attributes puts a program into a group of its own that dies with us.
func attributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}

// isStopped reports whether all threads of a child have stopped.
func isStopped(pid int) bool {
	var info unix.Siginfo
	err := unix.Waitid(unix.P_PID, pid, &info, unix.WSTOPPED|unix.WNOHANG|unix.WNOWAIT, nil)

	return err == nil && info.Signo != 0
}
