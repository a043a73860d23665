// Package inet reads addresses and networks, and finds the client behind trusted HTTP proxies.
package inet

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// Networks is a set of address ranges, such as the trusted proxies.
type Networks []netip.Prefix

// ParseNetworks reads ranges (10.0.0.0/8) and single addresses (::1).
func ParseNetworks(texts ...string) (Networks, error) {
	var networks Networks
	for _, text := range texts {
		prefix, err := parseNetwork(strings.TrimSpace(text))
		if err != nil {
			return nil, fmt.Errorf("network %q: want an address or address/bits", text)
		}
		networks = append(networks, prefix)
	}
	return networks, nil
}

func parseNetwork(text string) (netip.Prefix, error) {
	if strings.Contains(text, "/") {
		prefix, err := netip.ParsePrefix(text)
		if addr := prefix.Addr(); addr.Is4In6() && prefix.Bits() >= 96 {
			prefix = netip.PrefixFrom(addr.Unmap(), prefix.Bits()-96) // Contains looks at the IPv4 address
		}
		return prefix.Masked(), err
	}
	addr, err := netip.ParseAddr(text)
	if err != nil {
		return netip.Prefix{}, err
	}
	addr = addr.Unmap().WithZone("")
	return netip.PrefixFrom(addr, addr.BitLen()), nil
}

// Contains reports whether addr is in one of the networks. IPv4-mapped addresses count as IPv4.
func (n Networks) Contains(addr netip.Addr) bool {
	addr = addr.Unmap().WithZone("")
	return slices.ContainsFunc(n, func(prefix netip.Prefix) bool { return prefix.Contains(addr) })
}

// AddrPortOf converts a TCP or UDP address and unmaps IPv4. Other addresses give the zero value.
func AddrPortOf(addr net.Addr) netip.AddrPort {
	var ap netip.AddrPort
	switch a := addr.(type) {
	case *net.TCPAddr:
		ap = a.AddrPort()
	case *net.UDPAddr:
		ap = a.AddrPort()
	}
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}
