package rtsp_test

import (
	"bytes"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"testing"
	"time"

	"github.com/bluenviron/gortsplib/v5"
	"github.com/bluenviron/gortsplib/v5/pkg/base"

	"srsx/proxy/inet"
	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

func openUDP(t *testing.T) *net.UDPConn {
	t.Helper()

	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	require(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	require(t, socket.SetDeadline(time.Now().Add(waittest.Timeout)))

	return socket
}

// offerUDP names another destination, which must not count.
func offerUDP(c *rtsptest.Client, socket *net.UDPConn) rtspwire.Message {
	port := inet.AddrPortOf(socket.LocalAddr()).Port()
	return c.Ask("SETUP", "live/a/trackID=0", fmt.Sprintf("Transport: RTP/AVP;unicast;destination=127.0.0.2;client_port=%d-%d", port, port))
}

func TestPlayerGetsUDPAtItsOwnAddressAndMayChangeToTCP(t *testing.T) {
	s, origin := startPlainSite(t)
	socket := openUDP(t)

	c := rtsptest.Dial(t, s.addr)
	succeed(t, c.Ask("DESCRIBE", "live/a"))
	succeed(t, offerUDP(c, socket))
	succeed(t, c.Ask("PLAY", "live/a"))
	origin.Send(0, rtsptest.Picture(1, "first"))

	b := make([]byte, 100)
	n, err := socket.Read(b)
	if !bytes.Equal(b[:n], rtsptest.Picture(1, "first")) {
		t.Fatalf("got %q, %v", b[:n], err)
	}

	succeed(t, c.Ask("PAUSE", "live/a"))
	succeed(t, c.Ask("SETUP", "live/a/trackID=0", "Transport: RTP/AVP/TCP;interleaved=0-1"))
	succeed(t, c.Ask("PLAY", "live/a"))

	origin.Send(0, rtsptest.Picture(2, "second"))
	nextPacket(t, c, 0)
}

func TestOnlyTheEncodersOwnDatagramsArePublished(t *testing.T) {
	s, _ := startPlainSite(t)
	player := s.player(t, "live/a")
	socket := openUDP(t)

	c := rtsptest.Dial(t, s.addr)
	succeed(t, c.Ask("ANNOUNCE", "live/a"))
	transport := succeed(t, offerUDP(c, socket)).Header.Get("Transport")
	succeed(t, c.Ask("RECORD", "live/a"))

	to := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: rtspwire.Number(rtspwire.Parameters(transport)["server_port"])}
	_, _ = openUDP(t).WriteTo(rtsptest.Picture(9, "stranger"), to)
	for _, n := range []int{1, 3, 2} {
		_, _ = socket.WriteTo(rtsptest.Picture(n, "own"), to)
	}

	for n := range uint16(3) {
		if p := nextPacket(t, player, 0); p.SequenceNumber != n+1 {
			t.Errorf("got packet %d; want %d", p.SequenceNumber, n+1)
		}
	}
}

func TestTLSAndLoadBalancersGetOnlyTCP(t *testing.T) {
	server, trust := tlstest.Configs(t)
	origin := rtsptest.StartOrigin(t, 0)
	s := startSite(t, listen.Config{TLS: tlsconn.NewServer(tlsconn.Config{TLS: server}), Trusted: inet.Networks{netip.MustParsePrefix("127.0.0.1/32")}}, origin.Addr)

	encrypted := rtsptest.Dial(t, s.addr)
	encrypted.Conn = tls.Client(encrypted.Conn, trust)

	balanced := rtsptest.Dial(t, s.addr)
	_, _ = io.WriteString(balanced.Conn, "PROXY TCP4 127.0.0.2 127.0.0.1 5000 8554\r\n")

	for _, c := range []*rtsptest.Client{encrypted, balanced} {
		succeed(t, c.Ask("DESCRIBE", "live/a"))
		if m := offerUDP(c, openUDP(t)); m.Status != 461 {
			t.Fatalf("UDP gets %d; want 461", m.Status)
		}

		require(t, c.Play("live/a"))
		origin.Send(0, rtsptest.Picture(1, ""))
		nextPacket(t, c, 0)
	}
}

func TestRangesOfPorts(t *testing.T) {
	for text, isValid := range map[string]bool{"off": true, "2000-2001": true, "2001-2002": false, "80-2000": false, "2000": false, "2000-70000": false} {
		if _, err := rtsp.ParsePorts(text); (err == nil) != isValid {
			t.Errorf("%s: %v", text, err)
		}
	}
}

// The origin's SDP names no mode, like that of SRS.
func TestProgramOnGortsplibMayReadAllTracksByUDP(t *testing.T) {
	s, _ := startPlainSite(t)

	address, err := base.ParseURL("rtsp://" + s.addr + "/live/a")
	require(t, err)

	reader := gortsplib.Client{Scheme: address.Scheme, Host: address.Host, ReadTimeout: waittest.Timeout}
	require(t, reader.Start())
	defer reader.Close()

	stream, _, err := reader.Describe(address)
	require(t, err)

	slices.Reverse(stream.Medias) // SRS has the sound first
	require(t, reader.SetupAll(stream.BaseURL, stream.Medias))
}
