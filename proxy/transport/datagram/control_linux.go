package datagram

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"unsafe"

	"golang.org/x/sys/unix"
)

// parseControl returns a datagram's local address and, for a merged run, the segment size.
func parseControl(control []byte) (path Path, segment int) {
	for len(control) >= unix.CmsgLen(0) {
		header, data, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			return path, segment
		}
		switch {
		case header.Level == unix.SOL_UDP && header.Type == unix.UDP_GRO && len(data) >= 4:
			segment = int(binary.NativeEndian.Uint32(data))
		case header.Level == unix.IPPROTO_IPV6 && header.Type == unix.IPV6_PKTINFO && len(data) >= unix.SizeofInet6Pktinfo:
			path.Local = netip.AddrFrom16([16]byte(data)).Unmap()
		case header.Level == unix.IPPROTO_IP && header.Type == unix.IP_PKTINFO && len(data) >= unix.SizeofInet4Pktinfo:
			path.Local = netip.AddrFrom4([4]byte(data[4:])) // ipi_spec_dst
		default:
		}
		control = rest
	}
	return path, segment
}

// sendControlSize is the space for the control messages of one send, in bytes.
const sendControlSize = 64

// appendSource sets the source address (ip(7), ipv6(7)). Routing picks the interface.
func (s *Socket) appendSource(b []byte, local netip.Addr) []byte {
	if !local.IsValid() {
		return b
	}
	if s.inet6 {
		whole, data := appendControl(b, unix.IPPROTO_IPV6, unix.IPV6_PKTINFO, unix.SizeofInet6Pktinfo)
		addr := local.As16()
		copy(data, addr[:])
		return whole
	}
	whole, data := appendControl(b, unix.IPPROTO_IP, unix.IP_PKTINFO, unix.SizeofInet4Pktinfo)
	addr := local.As4()
	copy(data[4:], addr[:]) // ipi_spec_dst
	return whole
}

// appendSegment asks the kernel to split a message into datagrams of size bytes.
func appendSegment(b []byte, size int) []byte {
	b, data := appendControl(b, unix.SOL_UDP, unix.UDP_SEGMENT, 2)
	binary.NativeEndian.PutUint16(data, uint16(size))
	return b
}

// appendControl appends a struct cmsghdr with room for its data (cmsg(3)).
func appendControl(b []byte, level, kind int32, size int) (whole, data []byte) {
	start := len(b)
	b = append(b, make([]byte, unix.CmsgSpace(size))...)
	header := (*unix.Cmsghdr)(unsafe.Pointer(&b[start]))
	header.Level = level
	header.Type = kind
	header.SetLen(unix.CmsgLen(size))
	return b, b[start+unix.CmsgLen(0):][:size]
}

// addressOf decodes a struct sockaddr of either family. A link-local zone stays numeric.
func addressOf(name *unix.RawSockaddrInet6) netip.AddrPort {
	if name.Family == unix.AF_INET {
		name4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(name))
		return netip.AddrPortFrom(netip.AddrFrom4(name4.Addr), swapPort(name4.Port))
	}
	addr := netip.AddrFrom16(name.Addr).Unmap()
	if addr.IsLinkLocalUnicast() && name.Scope_id != 0 {
		addr = addr.WithZone(strconv.FormatUint(uint64(name.Scope_id), 10))
	}
	return netip.AddrPortFrom(addr, swapPort(name.Port))
}

// putAddress encodes a struct sockaddr of the socket's family and returns its size.
func (s *Socket) putAddress(name *unix.RawSockaddrInet6, to netip.AddrPort) uint32 {
	if !s.inet6 {
		name4 := (*unix.RawSockaddrInet4)(unsafe.Pointer(name))
		*name4 = unix.RawSockaddrInet4{Family: unix.AF_INET, Port: swapPort(to.Port()), Addr: to.Addr().Unmap().As4()}
		return unix.SizeofSockaddrInet4
	}
	*name = unix.RawSockaddrInet6{Family: unix.AF_INET6, Port: swapPort(to.Port()), Addr: to.Addr().As16()}
	if zone := to.Addr().Zone(); zone != "" {
		number, _ := strconv.ParseUint(zone, 10, 32) // a name gives 0, which means any interface
		name.Scope_id = uint32(number)
	}
	return unix.SizeofSockaddrInet6
}

func (s *Socket) sockaddr(to netip.AddrPort) unix.Sockaddr {
	if !s.inet6 {
		return &unix.SockaddrInet4{Port: int(to.Port()), Addr: to.Addr().Unmap().As4()}
	}
	var name unix.RawSockaddrInet6
	s.putAddress(&name, to)
	return &unix.SockaddrInet6{Port: int(to.Port()), ZoneId: name.Scope_id, Addr: name.Addr}
}

// swapPort converts a port between network and host byte order.
func swapPort(port uint16) uint16 {
	var b [2]byte
	binary.NativeEndian.PutUint16(b[:], port)
	return binary.BigEndian.Uint16(b[:])
}
