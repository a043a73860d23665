//go:build full

package real

import (
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	"srsx/test/kit/mediatest"
	"srsx/test/kit/peertest"
)

// The hosts of a show with lines, besides those of its origins and peers.
const (
	aloneHost    = "alone"
	encodersHost = "encoder"
	viewersHost  = "viewers"
)

// host is a machine of a show with lines.
type host interface {
	peertest.Host
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
	At(open func() error) error
}

// network is empty for a show on loopback.
type network struct {
	hosts map[string]host
	// down starts an outage of a leg, and of the same way to the origin alone. origin selects its line.
	down func(name leg, origin string) (up func())
}

// seat is where a client runs. It travels in the client's context.
type seat struct {
	host   host // nil: this machine
	dialer mediatest.Dialer
	http   *http.Client
	// repairTime is how long an SRT or WebRTC client waits for a lost packet.
	repairTime time.Duration
}

type seatKey struct{}

const minRepairTime = 500 * time.Millisecond

// withSeat puts clients on a host that has the given way to the origin. A nil host changes nothing.
func withSeat(ctx context.Context, h host, way line) context.Context {
	if h == nil {
		return ctx
	}

	transport := &http.Transport{DialContext: h.DialContext}
	context.AfterFunc(ctx, transport.CloseIdleConnections)

	return context.WithValue(ctx, seatKey{}, seat{
		host: h, dialer: h, http: &http.Client{Transport: transport}, repairTime: minRepairTime + 4*way.roundTrip,
	})
}

func seatOf(ctx context.Context) seat {
	if s, found := ctx.Value(seatKey{}).(seat); found {
		return s
	}

	return seat{dialer: &net.Dialer{}, http: http.DefaultClient, repairTime: minRepairTime}
}

// at calls a function that opens a socket on its own goroutine.
func (s seat) at(open func() error) error {
	if s.host == nil {
		return open()
	}

	return s.host.At(open)
}

// listener is a host, or a [net.ListenConfig] for this machine.
type listener interface {
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
}

// forward returns an address at one machine that leads to a target as another machine sees it.
func forward(t *testing.T, at listener, ip string, through mediatest.Dialer, target string) string {
	ln, err := at.Listen(t.Context(), "tcp", ip+":0")
	if err != nil {
		t.Fatal(err)
	}

	t.Cleanup(func() { _ = ln.Close() })

	go func() {
		for {
			conn, err := ln.Accept()
			if err != nil {
				return
			}

			go pipe(t.Context(), conn, through, target)
		}
	}()

	return ln.Addr().String()
}

func pipe(ctx context.Context, conn net.Conn, through mediatest.Dialer, target string) {
	defer conn.Close()

	upstream, err := through.DialContext(ctx, "tcp", target)
	if err != nil {
		return
	}

	go func() {
		defer upstream.Close()
		_, _ = io.Copy(upstream, conn)
	}()

	_, _ = io.Copy(conn, upstream)
}
