package doctor

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"srsx/proxy/inet/fence"
	"srsx/proxy/inet/hostnet"
)

// Listener checks that a TCP listener on this host accepts connections.
func Listener(ctx context.Context, flag, addr string) Finding {
	check := "port " + flag
	if err := tryDial(ctx, dialAddr(addr), time.Second); err != nil {
		return Finding{Check: check, Level: Bad, What: fmt.Sprintf("cannot connect to %s: %v", addr, err), Do: "check the local firewall and the peer's file descriptors"}
	}
	return Finding{Check: check, Level: OK, What: addr + " accepts connections"}
}

func tryDial(ctx context.Context, addr string, timeout time.Duration) error {
	conn, err := (&net.Dialer{Timeout: timeout, Control: fence.Check}).DialContext(ctx, "tcp", addr)
	if err == nil {
		_ = conn.Close()
	}
	return err
}

// dialAddr replaces a wildcard host with the loopback address. A host may lack the name localhost.
func dialAddr(addr string) string {
	host, port, err := net.SplitHostPort(addr)
	isWildcard := host == "" || net.ParseIP(host).IsUnspecified()
	if err == nil && isWildcard {
		return net.JoinHostPort(hostnet.Loopback().String(), port)
	}
	return addr
}

// Bound reports an open UDP port. Only a client can test whether it is reachable.
func Bound(flag, addr string) Finding {
	return Finding{Check: "port " + flag + "/udp", Level: OK, What: addr + " is open on this host"}
}

// Free checks that a peer could listen at addr. network is "tcp" or "udp".
func Free(ctx context.Context, flag, network string, addr netip.AddrPort) Finding {
	return listenResult(flag, network, addr, hostnet.CheckPort(ctx, network, addr))
}

// listenResult turns the error that a listener would get into a finding.
func listenResult(flag, network string, addr netip.AddrPort, err error) Finding {
	check := "port " + flag
	listSockets := "ss -ltnp"
	if network == "udp" {
		check += "/udp"
		listSockets = "ss -lunp"
	}

	shown := strings.TrimPrefix(addr.String(), "0.0.0.0")
	if err == nil {
		return Finding{Check: check, Level: OK, What: shown + " is free"}
	}

	do := fmt.Sprintf("%s 'sport = :%d' shows the process; stop it, or change -%s", listSockets, addr.Port(), flag)
	if errors.Is(err, fs.ErrPermission) {
		do = "give the unit CAP_NET_BIND_SERVICE (see docs/deploy), or give -" + flag + " a port above 1023"
	}
	if errors.Is(err, syscall.EADDRNOTAVAIL) {
		do = "give -" + flag + " an address of this host, or only the port"
	}

	return Finding{Check: check, Level: Bad, What: fmt.Sprintf("listen %s %s: %v", network, shown, err), Do: do}
}
