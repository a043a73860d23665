package srt

import (
	"context"
	"errors"
	"net"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	gosrt "github.com/datarhei/gosrt"
	"golang.org/x/net/dns/dnsmessage"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/permits"
	"srsx/proxy/inet"
)

// serveUDP sends back what answer returns for each datagram, unless that is nil.
func serveUDP(t *testing.T, address string, answer func([]byte) []byte) string {
	t.Helper()

	conn, err := (&net.ListenConfig{}).ListenPacket(t.Context(), "udp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })

	go func() {
		for p := make([]byte, defaultMTU); ; {
			n, from, closed := conn.ReadFrom(p)
			if closed != nil {
				return
			}

			if reply := answer(p[:n]); reply != nil {
				_, _ = conn.WriteTo(reply, from)
			}
		}
	}()

	return conn.LocalAddr().String()
}

// resolveTo gives each name the addresses 127.0.0.host, in this order. The test must not be parallel.
func resolveTo(t *testing.T, hosts ...byte) {
	t.Helper()

	server := serveUDP(t, "127.0.0.1:0", func(query []byte) []byte {
		var m dnsmessage.Message
		_ = m.Unpack(query)
		m.Response = true
		m.Authoritative = true

		if q := m.Questions[0]; q.Type == dnsmessage.TypeA {
			header := dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}
			for _, host := range hosts {
				m.Answers = append(m.Answers, dnsmessage.Resource{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, host}}})
			}
		}

		reply, _ := m.Pack()

		return reply
	})

	before := net.DefaultResolver.Dial
	t.Cleanup(func() { net.DefaultResolver.Dial = before })
	net.DefaultResolver.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, "udp", server)
	}
}

// The first address of the name is silent, and the second has a closed port.
func TestSilentAddressOfANameDoesNotUseUpTheTime(t *testing.T) {
	listener, err := gosrt.Listen("srt", "127.0.0.1:0", gosrt.DefaultConfig())
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()

	go func() {
		for request, closed := listener.Accept2(); closed == nil; request, closed = listener.Accept2() {
			_, _ = request.Accept()
		}
	}()

	var ignored atomic.Int64
	port := strconv.Itoa(int(inet.AddrPortOf(listener.Addr()).Port()))
	serveUDP(t, "127.0.0.2:"+port, func([]byte) []byte {
		ignored.Add(1)
		return nil
	})
	resolveTo(t, 2, 3, 1)

	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()

	endpoint := "origin.test.:" + port
	source := Source{Origins: fixedFleet{}}
	pull, err := source.dial(ctx, permits.Probe(), lb.Origin{Endpoints: lb.Endpoints{SRT: []string{endpoint}}}, edge.Request{})
	if err != nil {
		t.Fatal(err)
	}
	_ = pull.Close()

	// Unlike the clock, the retransmissions stop while the machine stalls.
	if waited := time.Duration(ignored.Load()) * resendInterval; waited > connectTimeout/2 {
		t.Errorf("the pull has waited %s for the silent address, and its viewer gives up after %s", waited, connectTimeout)
	}

	err = Probe(ctx, endpoint)
	if err != nil {
		t.Errorf("Probe = %v", err)
	}
}

type fixedFleet []lb.OriginStatus

func (f fixedFleet) Origins() []lb.OriginStatus { return f }

// Each address of a configured name is an origin of its own.
func TestPullLeavesASilentOriginEarlyIfThereIsAnother(t *testing.T) {
	t.Parallel()

	var ignored atomic.Int64
	endpoints := lb.Endpoints{SRT: []string{serveUDP(t, "127.0.0.1:0", func([]byte) []byte {
		ignored.Add(1)
		return nil
	})}}
	silent := lb.Origin{ID: "silent", State: lb.Up, Endpoints: endpoints}
	other := lb.Origin{ID: "other", State: lb.Up, Weight: 1, Endpoints: endpoints}
	fleet := fixedFleet{{Origin: silent}, {Origin: other}}

	_, err := Source{Origins: fleet}.dial(t.Context(), permits.Probe(), silent, edge.Request{})

	// Unlike the clock, the retransmissions stop while the machine stalls.
	waited := time.Duration(ignored.Load()) * resendInterval
	if !errors.Is(err, proxy.ErrUnreachable) || waited > connectTimeout/2 {
		t.Errorf("got %v after %s; want an unreachable origin while the viewer has time for the other", err, waited)
	}

	began := time.Now()
	_, err = Source{Origins: fleet[:1]}.dial(t.Context(), permits.Probe(), silent, edge.Request{})

	waited = time.Since(began)
	if waited < connectTimeout {
		t.Errorf("got %v after %s; want %s for the only origin", err, waited, connectTimeout)
	}
}
