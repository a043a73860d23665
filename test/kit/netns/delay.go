//go:build linux

package netns

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// Delay delays every frame to or from the host until end is called. It does so by forwarding the
// host's traffic through this process.
func (h *Host) Delay(tb testing.TB, by time.Duration) (end func()) {
	tb.Helper()
	lan := h.network.lan
	far := h.port + "far"
	near := h.port + "near"
	configure(tb, lan, "ip", "link", "add", far, "up", "master", "lan", "type", "veth", "peer", "name", near)
	configure(tb, lan, "ip", "link", "set", near, "up")
	var ends [2]*os.File
	for i, device := range []string{h.port, near} {
		file, err := tap(lan, device)
		if err != nil {
			tb.Fatalf("delay %s: %v", h.ip, err)
		}
		ends[i] = file
	}
	var passing sync.WaitGroup
	passing.Go(func() { forwardDelayed(ends[0], ends[1], by) })
	passing.Go(func() { forwardDelayed(ends[1], ends[0], by) })
	stop := sync.OnceFunc(func() {
		for _, file := range ends {
			_ = file.Close()
		}
		passing.Wait()
	})
	tb.Cleanup(stop)

	// Each path is up before the other goes. The steps wait for the kernel, and a gap would be a partition.
	configure(tb, lan, "ip", "link", "set", h.port, "nomaster")

	return func() {
		configure(tb, lan, "ip", "link", "set", h.port, "master", "lan")
		configure(tb, lan, "ip", "link", "delete", far)
		stop()
	}
}

// maxFrame is the largest frame that a device delivers with segmentation offload.
const maxFrame = 64<<10 + 256 // bytes, with headers

// tap opens a packet socket on a device in a namespace. Each frame starts with a virtio-net header,
// which describes its pending checksum and segmentation offload.
func tap(s space, device string) (*os.File, error) {
	var file *os.File
	err := s.do(func() error {
		all := uint16(unix.ETH_P_ALL<<8 | unix.ETH_P_ALL>>8) // network byte order
		fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_RAW|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open packet socket: %w", err)
		}
		file = os.NewFile(uintptr(fd), device)
		index, err := ifIndex(fd, device)
		if err != nil {
			return err
		}
		for _, option := range []int{unix.PACKET_VNET_HDR, unix.PACKET_IGNORE_OUTGOING} {
			err = unix.SetsockoptInt(fd, unix.SOL_PACKET, option, 1)
			if err != nil {
				return fmt.Errorf("set packet option %d: %w", option, err)
			}
		}
		return unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: all, Ifindex: index})
	})
	return file, err
}

func ifIndex(fd int, device string) (int, error) {
	request, err := unix.NewIfreq(device)
	if err != nil {
		return 0, err
	}
	err = unix.IoctlIfreq(fd, unix.SIOCGIFINDEX, request)
	if err != nil {
		return 0, fmt.Errorf("find %s: %w", device, err)
	}
	return int(request.Uint32()), nil
}

// forwardDelayed copies frames between taps with a delay, until from is closed.
func forwardDelayed(from, to *os.File, by time.Duration) {
	type frame struct {
		due  time.Time
		data []byte
	}
	const queue = 10000 // frames: enough for any delay
	frames := make(chan frame, queue)
	var writing sync.WaitGroup
	writing.Go(func() {
		for f := range frames {
			time.Sleep(time.Until(f.due))
			_, _ = to.Write(f.data) // the sender retransmits a lost frame
		}
	})
	defer writing.Wait()
	defer close(frames)
	for buffer := make([]byte, maxFrame); ; {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		select {
		case frames <- frame{time.Now().Add(by), append([]byte(nil), buffer[:n]...)}:
		default:
		}
	}
}
