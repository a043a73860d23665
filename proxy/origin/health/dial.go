package health

import (
	"context"
	"net"
	"time"

	"srsx/proxy/inet/fence"
	"srsx/proxy/transport/uplink"
)

// redialInterval is the time between the attempts of one dial. It exceeds the round trip of a long line.
const redialInterval = 400 * time.Millisecond

// dial connects to an endpoint, with its TLS.
func (c Checker) dial(ctx context.Context, endpoint string) (net.Conn, error) {
	tcp, err := c.dialTCP(ctx, uplink.Address(endpoint))
	if err != nil {
		return nil, err
	}

	return c.Uplink.Secure(ctx, tcp, endpoint)
}

// dialTCP returns the first result of parallel attempts. The kernel repeats a SYN only after a second or
// more (RFC 6298 section 2.1), so a single attempt would report an outage that has already ended.
func (c Checker) dialTCP(ctx context.Context, addr string) (net.Conn, error) {
	type result struct {
		conn net.Conn
		err  error
	}

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	first := make(chan result)
	decided := make(chan struct{})
	defer close(decided)

	attempt := func() {
		conn, err := c.dialOnce(ctx, "tcp", addr)
		uplink.ResetAtClose(conn)

		select {
		case first <- result{conn, err}:
		case <-decided:
			if err == nil {
				_ = conn.Close()
			}
		}
	}

	for {
		go attempt()

		select {
		case r := <-first:
			return r.conn, r.err
		case <-time.After(redialInterval):
		}
	}
}

func (c Checker) dialOnce(ctx context.Context, network, addr string) (net.Conn, error) {
	if c.Dial != nil {
		return c.Dial(ctx, network, addr)
	}

	dialer := net.Dialer{Control: fence.Check}

	return dialer.DialContext(ctx, network, addr)
}
