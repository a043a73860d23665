package bench

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"

	"golang.org/x/sys/unix"
)

// Baseline relays in Go that only copy bytes.
const (
	roleTCPSplice = "splice" // io.Copy: the kernel moves the pages
	roleTCPPool   = "pool"   // a read and a write, with buffers that all share
)

func relaySpliced(listen, origin netip.AddrPort) error { return relayTCP(listen, origin, splice) }
func relayPooled(listen, origin netip.AddrPort) error  { return relayTCP(listen, origin, pooled) }

// relayTCP copies bytes between each client and the origin.
func relayTCP(listen, origin netip.AddrPort, move func(to, from *net.TCPConn)) error {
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
			defer client.Close() //nolint:errcheck // the copy is complete
			up, err := net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(origin))
			if err != nil {
				return
			}
			defer up.Close() //nolint:errcheck // the copy is complete
			var back sync.WaitGroup
			back.Go(func() {
				move(client, up)
				_ = client.CloseWrite()
			})
			move(up, client)
			_ = up.CloseWrite()
			back.Wait()
		}()
	}
}

func splice(to, from *net.TCPConn) { _, _ = io.Copy(to, from) }

var pool = sync.Pool{New: func() any { b := make([]byte, 64<<10); return &b }}

// pooled holds a buffer only while there is something to move.
func pooled(to, from *net.TCPConn) {
	raw, err := from.SyscallConn()
	for err == nil {
		var moved error
		err = raw.Read(func(fd uintptr) (done bool) {
			done, moved = moveOnce(to, int(fd))
			return done
		})
		err = errors.Join(err, moved)
	}
}

// moveOnce reports whether there was anything to move.
func moveOnce(to *net.TCPConn, from int) (bool, error) {
	b := pool.Get().(*[]byte) //nolint:errcheck // the pool holds one type
	defer pool.Put(b)
	n, err := unix.Read(from, *b)
	switch {
	case errors.Is(err, unix.EAGAIN), errors.Is(err, unix.EINTR):
		return false, nil
	case n <= 0:
		return true, io.EOF
	default:
		_, err = to.Write((*b)[:n])
		return true, err
	}
}
