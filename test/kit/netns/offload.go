//go:build linux

package netns

import (
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// DisableOffloads makes the host's kernel build and checksum each packet that it sends, as for the
// simplest network card. By default, a batch of datagrams crosses a veth pair in one piece.
func (h *Host) DisableOffloads(tb testing.TB) {
	tb.Helper()

	for _, command := range []uint32{unix.ETHTOOL_STSO, unix.ETHTOOL_SGSO, unix.ETHTOOL_SGRO, unix.ETHTOOL_SSG, unix.ETHTOOL_STXCSUM} {
		err := h.At(func() error { return switchOff(command) })
		if err != nil {
			tb.Fatalf("ethtool command %#x: %v", command, err)
		}
	}

	h.Configure(tb, "link set $DEV gso_max_segs 1") // for UDP, which has no such command
}

// switchOff sends a command of linux/ethtool.h with the value 0.
func switchOff(command uint32) error {
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return err
	}
	defer func() { _ = unix.Close(fd) }()

	request := struct {
		name  [unix.IFNAMSIZ]byte
		value *[2]uint32
		_     [16]byte // the rest of struct ifreq
	}{value: &[2]uint32{command, 0}}
	copy(request.name[:], device)

	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCETHTOOL, uintptr(unsafe.Pointer(&request)))
	if errno != 0 {
		return errno
	}
	return nil
}
