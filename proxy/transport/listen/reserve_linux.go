package listen

import "golang.org/x/sys/unix"

// reservedDescriptors costs the kernel 8 bytes for each.
const reservedDescriptors = 1 << 16

// ReserveDescriptors grows the kernel's table of this process's descriptors, as far as its limit allows.
// Otherwise the kernel doubles the table as clients come, and each time new sockets wait 10 to 20 ms for
// an RCU grace period (expand_fdtable in fs/file.c). This call waits as long, once. A failure only costs
// that time later.
func ReserveDescriptors() {
	var limit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &limit) != nil {
		return
	}
	low, err := unix.Eventfd(0, unix.EFD_CLOEXEC) // any descriptor will do
	if err != nil {
		return
	}
	if high, err := unix.FcntlInt(uintptr(low), unix.F_DUPFD_CLOEXEC, int(min(limit.Cur, reservedDescriptors))-1); err == nil {
		_ = unix.Close(high)
	}
	_ = unix.Close(low)
}
