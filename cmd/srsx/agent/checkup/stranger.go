package checkup

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"

	"srsx/proxy/inet/fence"
	"srsx/proxy/srt/wire"
)

// strangerTTL marks a probe. A peer has no address that an origin's firewall refuses, so docs/deploy/origin.nft
// takes packets with this time to live for those of a stranger. No system uses it by default.
const strangerTTL = 200

// firstToAnswerStranger returns the first of addrs that answers a marked probe, by the network "tcp", or by SRT for "udp".
func firstToAnswerStranger(ctx context.Context, network string, addrs []netip.AddrPort) (addr netip.AddrPort, answers bool) {
	for _, addr := range addrs {
		if probeAsStranger(ctx, network, addr) == nil {
			return addr, true
		}
	}

	return netip.AddrPort{}, false
}

func probeAsStranger(ctx context.Context, network string, addr netip.AddrPort) error {
	const anyID, mtu, window = 1, 1500, 8192

	conn, err := (&net.Dialer{Control: markAsStranger}).DialContext(ctx, network, addr.String())
	if err != nil {
		return err
	}
	defer conn.Close()

	if network == "tcp" {
		return nil
	}

	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	_, err = conn.Write(wire.Handshake{SocketID: anyID, MTU: mtu, Window: window}.InductionRequest().Append(nil))
	if err != nil {
		return err
	}

	_, err = conn.Read(make([]byte, wire.MaxHandshake))

	return err
}

// markAsStranger is the Control of a [net.Dialer].
func markAsStranger(network, address string, socket syscall.RawConn) error {
	err := fence.Check(network, address, socket)
	if err != nil {
		return err
	}

	level, option := syscall.IPPROTO_IP, syscall.IP_TTL
	if strings.HasSuffix(network, "6") {
		level, option = syscall.IPPROTO_IPV6, syscall.IPV6_UNICAST_HOPS
	}

	controlErr := socket.Control(func(fd uintptr) { err = syscall.SetsockoptInt(int(fd), level, option, strangerTTL) })

	return errors.Join(controlErr, err)
}
