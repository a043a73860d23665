package tcpinfo

import (
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Read reads a descriptor. It neither blocks nor allocates. Before Linux 5.4 the kernel lacks some of the
// fields, and the result is unknown.
func Read(fd int32) Info {
	var raw unix.TCPInfo
	size := uint32(unsafe.Sizeof(raw))
	_, _, errno := unix.RawSyscall6(unix.SYS_GETSOCKOPT, uintptr(fd), unix.IPPROTO_TCP, unix.TCP_INFO,
		uintptr(unsafe.Pointer(&raw)), uintptr(unsafe.Pointer(&size)), 0)
	if errno != 0 || uintptr(size) <= unsafe.Offsetof(raw.Snd_wnd) {
		return Info{}
	}
	return Info{
		Known:            true,
		RoundTrip:        time.Duration(raw.Rtt) * time.Microsecond,
		ReceiveRoundTrip: time.Duration(raw.Rcv_rtt) * time.Microsecond,
		SinceAck:         time.Duration(min(raw.Last_ack_recv, raw.Last_data_recv)) * time.Millisecond,

		Sent:          raw.Data_segs_out,
		Retransmitted: raw.Total_retrans,
		InFlight:      int(raw.Unacked),
		Unsent:        int(raw.Notsent_bytes),
		WindowClosed:  raw.Notsent_bytes > 0 && raw.Snd_wnd < raw.Snd_mss,
		TimedOut:      raw.Retransmits > 0,

		Received:   raw.Data_segs_in,
		OutOfOrder: raw.Rcv_ooopack,
		Bare:       raw.Segs_in - raw.Data_segs_in,
		Probes:     int(raw.Probes),
	}
}

// Unread returns the bytes that have arrived at a descriptor and wait to be read, or 0 after an error.
func Unread(fd int32) int {
	var bytes int32
	_, _, _ = unix.RawSyscall(unix.SYS_IOCTL, uintptr(fd), unix.SIOCINQ, uintptr(unsafe.Pointer(&bytes)))
	return int(bytes)
}
