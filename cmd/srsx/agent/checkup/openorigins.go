package checkup

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/uplink"
)

// originPort is a port at which an origin takes clients.
type originPort struct {
	name    string // for people
	addr    string // host:port
	network string // "tcp", or "udp" for SRT
}

// openOriginFindings warns of the origins at which a stranger gets past this peer's keys, rules and hooks.
func (c *Checker) openOriginFindings(ctx context.Context) []doctor.Finding {
	const atOnce, named = 64, 3 // origins

	settings := c.Configs.Current()
	if settings.PrivateOrigins || settings.IsEdgeWithToken() || !c.isGuarded() {
		return nil
	}

	origins := c.Backend.Balancer.Origins()
	open := make([]string, len(origins))

	var asking errgroup.Group
	asking.SetLimit(atOnce)
	for i, o := range origins {
		asking.Go(func() error {
			if ports := c.openPorts(ctx, o.Origin); len(ports) > 0 {
				open[i] = o.Name() + " (" + strings.Join(ports, ", ") + ")"
			}

			return nil
		})
	}
	_ = asking.Wait() // none fails

	open = slices.DeleteFunc(open, func(text string) bool { return text == "" })
	if len(open) == 0 {
		return nil
	}

	if len(open) > named {
		open = append(open[:named], fmt.Sprintf("and %d more", len(open)-named))
	}

	return []doctor.Finding{doctor.Warning("open origins",
		"other hosts may play and publish without the peers' keys, rules and hooks at "+strings.Join(open, ", "),
		"let only the peers in, as in docs/guides/origins.md; if a firewall of your own does that, set private-origins: true")}
}

func (c *Checker) isGuarded() bool {
	return c.Guard.HasRules(true) || c.Guard.HasRules(false) || c.Hooks.Decides(true) || c.Hooks.Decides(false)
}

// openPorts names the ports of an origin that answer a stranger.
func (c *Checker) openPorts(ctx context.Context, o lb.Origin) []string {
	product := c.Kinds.Of(o).Kind
	client := c.Kinds.Client(o)
	ports := portsOf(o.Endpoints)

	asking, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	if guarded, ok := product.(kind.WithOwnGuard); ok && guarded.RefusesStrangers(asking, client) {
		return nil
	}

	if more, ok := product.(kind.WithSidePorts); ok && len(ports) > 0 {
		ports = append(ports, sidePortsAt(ports[0].addr, more.SidePorts(asking, client))...)
	}

	probing, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	open := make([]string, len(ports))
	var probes errgroup.Group
	for i, port := range ports {
		probes.Go(func() error {
			if addr, answers := firstToAnswerStranger(probing, port.network, c.outsideAddrs(probing, port)); answers {
				open[i] = port.name + " at " + addr.String()
			}

			return nil
		})
	}
	_ = probes.Wait() // none fails

	return slices.DeleteFunc(open, func(text string) bool { return text == "" })
}

// portsOf leaves out the media of WebRTC, which needs a session from another port.
func portsOf(endpoints lb.Endpoints) (ports []originPort) {
	for _, protocol := range lb.HasURL.Protocols() {
		network := "tcp"
		if protocol.Has(lb.OverUDP) {
			network = "udp"
		}

		for _, endpoint := range endpoints.Of(protocol) {
			addr := uplink.Address(strings.TrimPrefix(endpoint, "udp://"))
			ports = append(ports, originPort{name: protocol.String(), addr: addr, network: network})
		}
	}

	return ports
}

// sidePortsAt returns the side ports that listen beyond loopback. known is another port of that origin.
func sidePortsAt(known string, sides []kind.SidePort) (ports []originPort) {
	originHost, _, _ := net.SplitHostPort(known)

	for _, side := range sides {
		for _, listener := range slices.DeleteFunc(side.Addresses, listeners.IsLoopback) {
			if _, isBound := hostnet.Bound(listener); !isBound {
				_, number, _ := net.SplitHostPort(listener)
				listener = net.JoinHostPort(originHost, number)
			}

			ports = append(ports, originPort{name: side.Name, addr: listener, network: "tcp"})
		}
	}

	return ports
}

// outsideAddrs returns where another host would call a port. An origin that this peer calls by loopback
// may still listen on all addresses of this host.
func (c *Checker) outsideAddrs(ctx context.Context, port originPort) (addrs []netip.AddrPort) {
	host, text, _ := net.SplitHostPort(port.addr)
	number, _ := strconv.ParseUint(text, 10, 16)
	hosts, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // another check reports a name that fails

	isHostOnly := func(addr netip.Addr) bool { return hostnet.IsHostOnly(addr.Unmap()) }
	if slices.ContainsFunc(hosts, isHostOnly) {
		hosts, _ = hostnet.Addrs()
	}

	own, ownUDP := c.Listeners.Addrs()
	if port.network == "udp" {
		own = ownUDP
	}

	for _, host := range hosts {
		addr := netip.AddrPortFrom(host.Unmap(), uint16(number))
		isThisPeer := hostnet.Has(host) && slices.ContainsFunc(own, func(ours netip.AddrPort) bool { return hostnet.Overlap(ours, addr) })
		if !isThisPeer {
			addrs = append(addrs, addr)
		}
	}

	return addrs
}
