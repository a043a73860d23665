package listeners

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"srsx/proxy/admin/doctor"
	"srsx/proxy/transport/datagram"
	"srsx/proxy/transport/listen"
)

// Announce logs the addresses, and warns of small socket buffers.
func (set *Set) Announce(ctx context.Context) {
	for _, flag := range slices.Sorted(maps.Keys(set.tcp)) {
		for _, addr := range set.addrs[flag] {
			set.config.Log.InfoContext(ctx, "listening", "for", flag, "addr", addr.String())
		}
	}

	if s := set.udp["srt"]; s != nil {
		set.config.Log.InfoContext(ctx, "listening", "for", "srt", "addr", s.Addr().String())
	}

	set.warnSmallBuffers(ctx)
}

// warnSmallBuffers logs a warning if the kernel granted a UDP socket less than it asked for.
func (set *Set) warnSmallBuffers(ctx context.Context) {
	for _, socket := range set.udp {
		in, out := socket.Buffers()
		do := "sysctl -w"
		if in < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.rmem_max=%d", datagram.SocketBuffer)
		}

		if out < datagram.SocketBuffer {
			do += fmt.Sprintf(" net.core.wmem_max=%d", datagram.SocketBuffer)
		}

		if min(in, out) < datagram.SocketBuffer {
			set.config.Log.WarnContext(ctx, "socket buffers are small: bursts of SRT and WebRTC are lost", "in", in, "out", out, "do", do)
			return
		}
	}
}

// Findings connects to each TCP listener, and lists the UDP ports, for srsx doctor.
func (set *Set) Findings(ctx context.Context) []doctor.Finding {
	var findings []doctor.Finding
	for flag, ln := range set.tcp {
		if listen.IsFull(ln) { // a probe would count as a refused client
			findings = append(findings, doctor.Warning("port "+flag, "it has all the connections that it allows", "raise limits.connections, or add a peer"))
			continue
		}

		for _, addr := range set.addrs[flag] {
			findings = append(findings, doctor.Listener(ctx, flag, addr.String()))
		}
	}

	for flag, socket := range set.udp {
		findings = append(findings, doctor.Bound(flag, socket.Addr().String()))
	}

	slices.SortStableFunc(findings, func(a, b doctor.Finding) int { return cmp.Compare(a.Check, b.Check) })

	return findings
}

// DroppedDatagrams returns how many datagrams the kernel has dropped at the UDP ports. It wraps around.
func (set *Set) DroppedDatagrams() (n uint32) {
	for _, s := range set.udp {
		n += s.Dropped()
	}

	return n
}
