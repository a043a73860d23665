package hostnet

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// CheckPort returns the error that a listener at addr would get. network is "tcp" or "udp".
// It does not take the port, because that would end a peer that is starting. The exception is a
// system without Linux's tables of sockets. Those tables do not show whether [::] takes IPv4 too, so it counts as if it did.
func CheckPort(ctx context.Context, network string, addr netip.AddrPort) error {
	if err := MayBind(ctx, addr); err != nil {
		return err
	}

	table, err := os.ReadFile("/proc/net/" + network)
	if err != nil {
		return tryListen(ctx, network, addr)
	}

	addr = netip.AddrPortFrom(addr.Addr().WithZone(""), addr.Port()) // the tables have no zones

	table6, _ := os.ReadFile("/proc/net/" + network + "6") // a host may lack IPv6
	for line := range strings.Lines(string(table) + string(table6)) {
		if taken, ok := parseSocket(network, line); ok && Overlap(taken, addr) && (taken.Addr().Is6() || addr.Addr().Is4()) {
			return os.NewSyscallError("bind", syscall.EADDRINUSE)
		}
	}

	return nil
}

// Overlap reports whether two listeners of one network exclude each other.
func Overlap(a, b netip.AddrPort) bool {
	samePort := a.Port() != 0 && a.Port() == b.Port()

	return samePort && (a == b || a.Addr().IsUnspecified() || b.Addr().IsUnspecified())
}

// MayBind is [CheckPort] for a port that may be in use. Its usual errors are [syscall.EADDRNOTAVAIL] for
// another host's address, and [os.ErrPermission] for a privileged port.
func MayBind(ctx context.Context, addr netip.AddrPort) error {
	if err := tryListen(ctx, "tcp", netip.AddrPortFrom(addr.Addr(), 0)); err != nil {
		return err
	}

	const firstUnprivileged = 1024
	if addr.Port() >= firstUnprivileged {
		return nil
	}

	return checkPrivilege(addr.Port())
}

// checkPrivilege binds a TCP socket that never listens. With SO_REUSEADDR, Linux lets a listener have the same port (socket(7)).
func checkPrivilege(port uint16) error {
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		return os.NewSyscallError("socket", err)
	}
	defer syscall.Close(fd) //nolint:errcheck // nothing was written

	err = syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1)
	if err != nil {
		return os.NewSyscallError("setsockopt", err)
	}

	err = syscall.Bind(fd, &syscall.SockaddrInet4{Port: int(port)})
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil
	}

	return os.NewSyscallError("bind", err)
}

func tryListen(ctx context.Context, network string, addr netip.AddrPort) (err error) {
	var socket io.Closer
	if network == "udp" {
		socket, err = new(net.ListenConfig).ListenPacket(ctx, network, addr.String())
	} else {
		socket, err = new(net.ListenConfig).Listen(ctx, network, addr.String())
	}

	if failed, ok := errors.AsType[*net.OpError](err); ok {
		return failed.Err // without the address, which may have port 0
	}

	if err != nil {
		return err
	}

	return socket.Close()
}

// parseSocket returns the local address in a line of /proc/net/tcp or udp (proc_net(5)), such as
// "0: 0100007F:07E8 00000000:0000 0A ...". ok is false for the heading, and for a TCP socket that does not listen.
func parseSocket(network, line string) (addr netip.AddrPort, ok bool) {
	const listening = "0A"

	fields := strings.Fields(line)
	if len(fields) < 4 || network == "tcp" && fields[3] != listening {
		return addr, false
	}

	hexIP, hexPort, _ := strings.Cut(fields[1], ":")
	port, err := strconv.ParseUint(hexPort, 16, 16)
	if err != nil {
		return addr, false
	}

	// The address is in words of 32 bits, each in the host's byte order.
	const wordDigits = 8
	var octets []byte
	for ; len(hexIP) >= wordDigits; hexIP = hexIP[wordDigits:] {
		word, err := strconv.ParseUint(hexIP[:wordDigits], 16, 32)
		if err != nil {
			return addr, false
		}

		octets = binary.NativeEndian.AppendUint32(octets, uint32(word))
	}

	ip, ok := netip.AddrFromSlice(octets)

	return netip.AddrPortFrom(ip.Unmap(), uint16(port)), ok
}
