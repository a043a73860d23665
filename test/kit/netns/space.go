//go:build linux

package netns

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// space is an anonymous network namespace. It lasts only while its file, a socket or a process
// refers to it, so a crash leaves nothing behind and test runs cannot collide.
type space struct{ file *os.File }

// threadSpace is the namespace of the calling thread.
const threadSpace = "/proc/thread-self/ns/net"

func newSpace() (space, error) {
	var s space
	err := restoreAfter(func() error {
		if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("make a network namespace, which needs root: %w", err)
		}
		file, err := os.Open(threadSpace)
		s.file = file
		return err
	})
	return s, err
}

// do calls f on a thread in the namespace. Sockets and processes created on f's own goroutine stay
// in the namespace.
func (s space) do(f func() error) error {
	return restoreAfter(func() error {
		if err := unix.Setns(int(s.file.Fd()), unix.CLONE_NEWNET); err != nil {
			return fmt.Errorf("enter the network namespace: %w", err)
		}
		return f()
	})
}

// path names the namespace to other programs, while this process lives.
func (s space) path() string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), s.file.Fd()) }

// restoreAfter calls f, which changes its thread's namespace, then restores the namespace.
// Discarding the thread instead would send the parent-death signal to the processes that f started.
func restoreAfter(f func() error) error {
	runtime.LockOSThread()
	original, err := os.Open(threadSpace)
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer func() { _ = original.Close() }()
	err = f()
	if back := unix.Setns(int(original.Fd()), unix.CLONE_NEWNET); back != nil {
		panic(fmt.Sprintf("restore the thread's network namespace: %v", back))
	}
	runtime.UnlockOSThread()
	return err
}
