//go:build full

package bench

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"srsx/proxy/transport/netloop"
)

// Relays that only copy bytes, and so show what the kernel costs.
const (
	roleTCPSplice = "splice"     // for files: the kernel moves the pages
	roleTCPBare   = "bare relay" // for live media: one read and one write, batched as srsx does by default
)

const bareTick = 5 * time.Millisecond

// relayTCP connects each client to the origin, and closes both connections when serve returns.
func relayTCP(listen, origin netip.AddrPort, serve func(client, up *net.TCPConn)) error {
	ln, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(listen))
	if err != nil {
		return err
	}

	for {
		client, err := ln.AcceptTCP()
		if err != nil {
			return err
		}

		go func() {
			defer client.Close() //nolint:errcheck // nothing is buffered

			up, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(origin))
			if err != nil {
				return
			}
			defer up.Close() //nolint:errcheck // nothing is buffered

			serve(client, up)
		}()
	}
}

func relaySpliced(listen, origin netip.AddrPort) error {
	splice := func(to, from *net.TCPConn) {
		_, _ = io.Copy(to, from)
		_ = to.CloseWrite()
	}

	return relayTCP(listen, origin, func(client, up *net.TCPConn) {
		var back sync.WaitGroup
		back.Go(func() { splice(client, up) })
		splice(up, client)
		back.Wait()
	})
}

// relayBare has no state for a session: each epoll event names the socket to read and the one to write.
// Its writes block, and its sockets stay open until the process ends.
func relayBare(listen, origin netip.AddrPort) error {
	epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err != nil {
		return err
	}

	runtime.GOMAXPROCS(netloop.Processors())
	go copyEachTick(epoll)

	watch := func(from, to int) error {
		return unix.EpollCtl(epoll, unix.EPOLL_CTL_ADD, from, &unix.EpollEvent{Events: unix.EPOLLIN, Fd: int32(from), Pad: int32(to)})
	}

	return relayTCP(listen, origin, func(client, up *net.TCPConn) {
		front, frontErr := netloop.Dup(client)
		back, backErr := netloop.Dup(up)

		err := errors.Join(frontErr, backErr, unix.SetNonblock(front, false), unix.SetNonblock(back, false), watch(front, back), watch(back, front))
		if err != nil {
			panic(err)
		}
	})
}

// copyEachTick uses raw system calls, so that Go's scheduler has little to do.
func copyEachTick(epoll int) {
	const timeout = 1000 // ms

	events := make([]unix.EpollEvent, 4096)
	buffer := make([]byte, 256<<10)

	for {
		ready, _, errno := unix.RawSyscall6(unix.SYS_EPOLL_PWAIT, uintptr(epoll), uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), timeout, 0, 0)
		if errno != 0 {
			runtime.Gosched() // the signal was the runtime's request to yield
			continue
		}

		began := time.Now()
		for _, event := range events[:ready] {
			if !copyOnce(event.Pad, event.Fd, buffer) {
				_ = unix.EpollCtl(epoll, unix.EPOLL_CTL_DEL, int(event.Fd), nil)
				_ = unix.Shutdown(int(event.Pad), unix.SHUT_WR)
			}
		}

		for pause := bareTick - time.Since(began); pause > 0; pause = bareTick - time.Since(began) { // again after a signal
			t := unix.NsecToTimespec(int64(pause))
			_, _, _ = unix.RawSyscall(unix.SYS_NANOSLEEP, uintptr(unsafe.Pointer(&t)), 0, 0)
		}
	}
}

// copyOnce reports whether more may follow.
func copyOnce(to, from int32, buffer []byte) bool {
	n, _ := netloop.Read(from, buffer)

	for rest := buffer[:n]; len(rest) > 0; {
		written, errno := netloop.Write(to, rest)
		if netloop.IsFatal(errno) {
			return false
		}
		rest = rest[written:]
	}

	return n > 0
}
