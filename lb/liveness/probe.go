package liveness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"srsx/lb"
)

// ErrNothingToProbe means that an origin has only UDP endpoints.
var ErrNothingToProbe = errors.New("no TCP endpoint to probe")

// Probe returns nil if an origin accepts a media connection and responds. Accepting is not enough,
// since the kernel does that for a hung process too. The HTTP API must answer a request; without an
// API, RTMP must answer a handshake. ctx must have a deadline.
func Probe(ctx context.Context, o lb.Origin) error {
	rtmp := firstTCP(o.Endpoints.RTMP)
	api := firstTCP(o.Endpoints.API)
	media := cmp.Or(rtmp, firstTCP(o.Endpoints.HTTP, o.Endpoints.RTC))
	if media == "" && api == "" {
		return ErrNothingToProbe
	}
	if media != "" {
		var dialer net.Dialer
		conn, err := dialer.DialContext(ctx, "tcp", media)
		if err != nil {
			return fmt.Errorf("probe media port: %w", err)
		}
		defer conn.Close()
		if rtmp != "" && api == "" {
			return probeRTMP(ctx, conn)
		}
	}
	if api != "" {
		return probeAPI(ctx, api)
	}
	return nil
}

// probeRTMP sends C0 and C1 and half-closes. An RTMP server replies with S0 (RTMP 1.0 section 5.2);
// a full server or other software closes. Only silence fails the probe.
func probeRTMP(ctx context.Context, conn net.Conn) error {
	defer context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })()
	hello := make([]byte, 1+1536)
	hello[0] = 3 // C0: the version; the content of C1 is irrelevant
	_, _ = conn.Write(hello)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
	if _, err := conn.Read(hello[:1]); errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("probe media port: it accepts, but answers nothing")
	}
	return nil
}

func firstTCP(lists ...[]string) string {
	for _, endpoints := range lists {
		for _, e := range endpoints {
			if !strings.HasPrefix(e, "udp://") {
				return strings.TrimPrefix(e, "tcp://")
			}
		}
	}
	return ""
}

// probeAPI accepts any HTTP status, since the origin need not be SRS.
func probeAPI(ctx context.Context, addr string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/api/v1/versions", http.NoBody)
	if err != nil {
		return fmt.Errorf("probe API: %w", err)
	}
	transport := &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10}
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if err != nil {
		return fmt.Errorf("probe API: %w", err)
	}
	return response.Body.Close()
}
