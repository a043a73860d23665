package srt

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/inet/fence"
	"srsx/proxy/srt/wire"
)

// Probe returns nil if the endpoint answers an SRT induction.
func Probe(ctx context.Context, endpoint string) error {
	addrs, err := resolve(ctx, []string{endpoint})
	if err != nil {
		return err
	}

	_, err = firstToAnswer(ctx, addrs)

	return err
}

// firstToAnswer probes addresses in their order. The next one starts after a failure or a short silence, while the
// earlier ones may still answer (RFC 8305 section 5). The error is that of the last probe.
func firstToAnswer(ctx context.Context, addrs []netip.AddrPort) (netip.AddrPort, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	type result struct {
		addr netip.AddrPort
		err  error
	}
	results := make(chan result, len(addrs))

	for started, ended := 0, 0; ; {
		if started < len(addrs) {
			addr := addrs[started]
			started++
			go func() { results <- result{addr, probe(ctx, addr)} }()
		}

		select {
		case <-time.After(resendInterval):
			continue
		case r := <-results:
			ended++
			if r.err == nil || ended == len(addrs) {
				return r.addr, r.err
			}
		}
	}
}

func probe(ctx context.Context, addr netip.AddrPort) error {
	conn, err := (&net.Dialer{Control: fence.Check}).DialContext(ctx, "udp", addr.String())
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	const anyID, mtu, window = 1, 1500, 8192
	induction := wire.Handshake{SocketID: anyID, MTU: mtu, Window: window}.InductionRequest()

	b := make([]byte, wire.MaxHandshake)
	var n int
	err = jobs.Retry(ctx, jobs.Backoff{}, func() (retry bool, err error) { // one lost packet is no silent port
		_ = conn.SetReadDeadline(time.Now().Add(resendInterval))
		_, err = conn.Write(induction.Append(nil))
		if err == nil {
			n, err = conn.Read(b)
		}

		return errors.Is(err, os.ErrDeadlineExceeded), err
	})
	if err != nil {
		return fmt.Errorf("probe: %w", errors.Join(err, ctx.Err()))
	}
	_, err = wire.ParseHandshake(b[:n])
	return err
}
