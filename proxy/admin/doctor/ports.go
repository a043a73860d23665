package doctor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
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

// Free checks that a peer could listen on a TCP address.
func Free(ctx context.Context, flag, addr string) Finding {
	ln, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	return listenResult("port "+flag, "ss -ltnp", flag, addr, ln, err)
}

// FreeUDP checks that a peer could listen on a UDP address.
func FreeUDP(ctx context.Context, flag, addr string) Finding {
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", addr)
	return listenResult("port "+flag+"/udp", "ss -lunp", flag, addr, conn, err)
}

// listenResult turns the result of listening into a finding. ss is the command that lists sockets.
func listenResult(check, ss, flag, addr string, opened io.Closer, err error) Finding {
	_, port, _ := net.SplitHostPort(addr)
	switch {
	case err == nil:
		_ = opened.Close()
		return Finding{Check: check, Level: OK, What: addr + " is free"}
	case errors.Is(err, fs.ErrPermission):
		return Finding{Check: check, Level: Bad, What: err.Error(), Do: "give the unit CAP_NET_BIND_SERVICE (see docs/deploy), or give -" + flag + " a port above 1023"}
	default:
		return Finding{Check: check, Level: Bad, What: err.Error(), Do: fmt.Sprintf("%s 'sport = :%s' shows the process; stop it, or change -%s", ss, port, flag)}
	}
}
