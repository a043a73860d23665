package rtsp

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"

	"srsx/proxy"
	"srsx/proxy/inet"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
	"srsx/proxy/transport/tlsconn"
)

const minPort = 1024 // those below belong to a host's services

// Ports is a range of UDP ports. Each track of a client takes an even one for RTP, and the next for RTCP.
type Ports struct{ first, pairs int }

// ParsePorts reads FIRST-LAST, or "off" for no ports.
func ParsePorts(text string) (Ports, error) {
	if text == "off" {
		return Ports{}, nil
	}

	from, to, _ := strings.Cut(text, "-")
	first, firstErr := strconv.ParseUint(from, 10, 16)
	last, lastErr := strconv.ParseUint(to, 10, 16)
	first += first % 2

	if firstErr != nil || lastErr != nil || first < minPort || last <= first {
		return Ports{}, errors.New("want off, or a range of ports from 1024 on, such as 20000-20999")
	}

	return Ports{first: int(first), pairs: int(last-first+1) / 2}, nil
}

// useUDP connects two sockets to the address of the client's own connection, so the kernel drops what others send.
// They belong to the session, and so stay with it in a hot restart.
func (c *client) useUDP(pair []route, clientPorts string) (string, error) {
	const maxTries = 32

	from, to, _ := strings.Cut(clientPorts, "-")
	rtp := rtspwire.Number(from)
	rtcp := cmp.Or(rtspwire.Number(to), rtp+1)

	if !c.mayUseUDP() || min(rtp, rtcp) < minPort || max(rtp, rtcp) > math.MaxUint16 {
		return "", errTransport
	}

	ports := c.config.UDP
	start := rand.IntN(ports.pairs)
	closeRoutes(pair)

	var err error
	for try := range min(maxTries, ports.pairs) {
		own := ports.first + (start+try)%ports.pairs*2

		pair[0].udp, err = dialUDP(c.session.Permit(), c.conn, own, rtp)
		if err == nil {
			pair[1].udp, err = dialUDP(c.session.Permit(), c.conn, own+1, rtcp)
		}
		if err == nil {
			return fmt.Sprintf("RTP/AVP;unicast;client_port=%d-%d;server_port=%d-%d", rtp, rtcp, own, own+1), nil
		}

		closeRoutes(pair)
	}

	c.config.shortages.Inc()
	c.shortage = fmt.Errorf("%w: %w", &proxy.LimitError{Limit: "ports of -rtsp-udp"}, err)

	return "", fmt.Errorf("%w: %w", errTransport, c.shortage)
}

// mayUseUDP is false with TLS, since the media would be readable, and behind a load balancer, which carries only TCP.
func (c *client) mayUseUDP() bool {
	if _, hasTLS := c.conn.(*tlsconn.Conn); hasTLS || c.isStarted || c.config.UDP.pairs == 0 {
		return false
	}

	return c.isDirect()
}

// isDirect is false if a load balancer has named the client.
func (c *client) isDirect() bool {
	tcp, ok := listen.TCPConn(c.conn)
	return ok && inet.AddrPortOf(tcp.RemoteAddr()) == c.addr
}

// dialUDP connects two ports at the addresses of a TCP connection.
func dialUDP(permit *proxy.Permit, beside net.Conn, localPort, remotePort int) (*datagram.Socket, error) {
	permit.Require()

	local := net.UDPAddrFromAddrPort(inet.AddrPortOf(beside.LocalAddr()))
	local.Port = localPort

	remote := net.UDPAddrFromAddrPort(inet.AddrPortOf(beside.RemoteAddr()))
	remote.Port = remotePort

	conn, err := net.DialUDP("udp", local, remote)
	if err != nil {
		return nil, err
	}

	return datagram.New(conn, nil)
}
