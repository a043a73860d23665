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
	for _, addr := range addrs {
		err = probe(ctx, addr)
		if err == nil {
			return nil
		}
	}
	return err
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
