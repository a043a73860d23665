package hostnet_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"testing"

	"srsx/proxy/inet/hostnet"
	"srsx/test/kit/peertest"
)

// open returns a listener and its port.
func open(t *testing.T, network, addr string) (socket io.Closer, port uint16) {
	t.Helper()

	if network == "udp" {
		conn, err := net.ListenPacket(network, addr)
		if err != nil {
			t.Fatal(err)
		}

		return conn, netip.MustParseAddrPort(conn.LocalAddr().String()).Port()
	}

	listener, err := net.Listen(network, addr)
	if err != nil {
		t.Fatal(err)
	}

	return listener, netip.MustParseAddrPort(listener.Addr().String()).Port()
}

func TestCheckPortFindsWhatAListenerWould(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		for _, c := range []struct {
			taken, asked string
			want         error
		}{
			{"127.0.0.71", "127.0.0.71", syscall.EADDRINUSE},
			{"127.0.0.71", "0.0.0.0", syscall.EADDRINUSE},
			{"0.0.0.0", "127.0.0.71", syscall.EADDRINUSE},
			{"127.0.0.71", "127.0.0.72", nil},
			{"127.0.0.71", "203.0.113.7", syscall.EADDRNOTAVAIL},
		} {
			socket, port := open(t, network, c.taken+":0")
			err := hostnet.CheckPort(t.Context(), network, netip.AddrPortFrom(netip.MustParseAddr(c.asked), port))
			_ = socket.Close()

			if !errors.Is(err, c.want) {
				t.Errorf("%s at %s, while %s is taken: %v; want %v", network, c.asked, c.taken, err, c.want)
			}
		}
	}
}

// An operator may run srsx doctor until the peer is up.
func TestCheckPortLeavesThePortToAPeerThatStarts(t *testing.T) {
	for _, network := range []string{"tcp", "udp"} {
		t.Run(network, func(t *testing.T) {
			port := peertest.FreePort(t)
			addr := netip.MustParseAddrPort("0.0.0.0:" + port)

			ctx, stop := context.WithCancel(t.Context())
			var doctor sync.WaitGroup
			defer doctor.Wait()
			defer stop()

			doctor.Go(func() {
				for ctx.Err() == nil {
					_ = hostnet.CheckPort(ctx, network, addr)
				}
			})

			// Each start has its own address, so that only the doctor's can be in its way, and no socket that is still closing.
			for i := range 5000 {
				socket, _ := open(t, network, fmt.Sprintf("127.1.%d.%d:%s", i/250, 1+i%250, port))
				_ = socket.Close()
			}
		})
	}
}
