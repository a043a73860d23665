// Package hostnet looks up this host's addresses and routes. It sends no packets.
package hostnet

import (
	"net"
	"net/netip"
	"regexp"
	"slices"
)

// Loopback is the address of a host without a network.
func Loopback() netip.Addr { return netip.AddrFrom4([4]byte{127, 0, 0, 1}) }

// Addrs returns this host's addresses, IPv4 first. Container bridges are listed separately, because
// other hosts cannot reach them.
func Addrs() (external, bridges []netip.Addr) {
	interfaces, _ := net.Interfaces() // a failure leaves none
	for _, i := range interfaces {
		if i.Flags&net.FlagUp == 0 || i.Flags&net.FlagLoopback != 0 {
			continue
		}
		assigned, _ := i.Addrs() // the interface may be gone
		addrs := slices.DeleteFunc(parse(assigned), func(a netip.Addr) bool { return !a.IsGlobalUnicast() })
		if localBridge.MatchString(i.Name) {
			bridges = append(bridges, addrs...)
		} else {
			external = append(external, addrs...)
		}
	}
	slices.SortStableFunc(external, func(a, b netip.Addr) int { return a.BitLen() - b.BitLen() })
	return external, bridges
}

var localBridge = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman|cni|virbr|lx[cd]br|incusbr|kube-)`)

// Has reports whether addr is an address of this host.
func Has(addr netip.Addr) bool {
	if addr.IsLoopback() {
		return true
	}
	assigned, _ := net.InterfaceAddrs() // a failure leaves none
	return slices.Contains(parse(assigned), addr.Unmap())
}

// IsHostOnly reports whether addr leads to something else at each host: it is on loopback, or in a
// network of Docker or Podman on this host.
func IsHostOnly(addr netip.Addr) bool { return addr.IsLoopback() || IsContainer(addr) }

// IsContainer reports whether addr is in a network of Docker or Podman on this host.
func IsContainer(addr netip.Addr) bool {
	interfaces, _ := net.Interfaces() // a failure leaves none
	for _, i := range interfaces {
		if !unroutedBridge.MatchString(i.Name) {
			continue
		}

		assigned, _ := i.Addrs() // the interface may be gone
		for _, a := range assigned {
			if prefix, err := netip.ParsePrefix(a.String()); err == nil && prefix.Contains(addr) {
				return true
			}
		}
	}

	return false
}

var unroutedBridge = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman)`)

// IsRemote reports whether addr is that of another host.
func IsRemote(addr netip.Addr) bool { return addr.IsGlobalUnicast() && !Has(addr) && !IsHostOnly(addr) }

func parse(assigned []net.Addr) (addrs []netip.Addr) {
	for _, a := range assigned {
		if prefix, err := netip.ParsePrefix(a.String()); err == nil {
			addrs = append(addrs, prefix.Addr().Unmap())
		}
	}
	return addrs
}

// SourceTo returns the kernel's source address for a destination. ok is false without a route.
func SourceTo(to netip.Addr) (source netip.Addr, ok bool) {
	const anyPort = 9
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(to, anyPort)))
	if err != nil {
		return netip.Addr{}, false
	}
	defer conn.Close() //nolint:errcheck // nothing was sent
	return Bound(conn.LocalAddr().String())
}

// Bound returns the one address of a listener at host:port. ok is false if it listens on all.
func Bound(listener string) (addr netip.Addr, ok bool) {
	host, _, _ := net.SplitHostPort(listener)
	if host == "localhost" {
		return Loopback(), true
	}
	addr, err := netip.ParseAddr(host)
	if err != nil || addr.IsUnspecified() {
		return netip.Addr{}, false
	}
	return addr.Unmap(), true
}
