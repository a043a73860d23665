package socket

import (
	"golang.org/x/sys/unix"

	"srsx/proxy/netloop"
)

// Read is [netloop.Read].
func Read(fd int32, b []byte) (int, unix.Errno) { return netloop.Read(fd, b) }

// Write is [netloop.Write].
func Write(fd int32, b []byte) (int, unix.Errno) { return netloop.Write(fd, b) }
