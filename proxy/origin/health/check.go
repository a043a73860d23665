// Package health judges whether origins work. Probes, dials and sessions feed one [Record] for each port, which
// says whether that should get new streams. A [Monitor] runs the records, and a [Checker] makes one probe. None of
// them declares an origin down: only the balancer does.
package health

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// Checker checks origins. The zero value is ready to use. Each context must have a deadline.
type Checker struct {
	// Dial connects to an origin; default: plain TCP.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// ServerID asks an origin's API for its server id, which is "" if it tells none. It fails only if
	// there is no HTTP answer. Default: identities are not checked.
	ServerID func(ctx context.Context, o lb.Origin) (string, error)
	// ProbeSRT returns nil if an SRT endpoint answers. Default: such ports cannot be probed.
	ProbeSRT func(ctx context.Context, endpoint string) error

	Uplink *uplink.Dialer // does TLS to origins; optional
}

// Check returns nil if an origin accepts a media connection and responds. Accepting is not enough,
// since the kernel does that for a hung process too. The HTTP API must answer a request; without an
// API, RTMP must answer a handshake. It returns [lb.ErrNothingToProbe] if all endpoints are UDP, and an
// [lb.OtherOriginError] if the API is not that of the server which has registered.
// For [lb.OnlyPort], every timeout is [lb.ErrSilentPort]: a firewall may drop the packets of one port.
func (c Checker) Check(ctx context.Context, o lb.Origin) error {
	err := c.check(ctx, o)
	if lb.IsOnlyPort(o) && (errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)) {
		return lb.ErrSilentPort
	}

	return err
}

func (c Checker) checkSRT(ctx context.Context, endpoint string) error {
	if c.ProbeSRT == nil {
		return lb.ErrNothingToProbe
	}

	return c.ProbeSRT(ctx, endpoint)
}

func (c Checker) check(ctx context.Context, o lb.Origin) error {
	if lb.IsOnlyPort(o) && len(o.Endpoints.SRT) > 0 {
		return c.checkSRT(ctx, o.Endpoints.SRT[0])
	}
	if endpoint := furtherPortOf(o); lb.IsOnlyPort(o) && endpoint != "" {
		return c.checkFurtherPort(ctx, endpoint)
	}
	if lb.IsEncrypted(o) {
		return c.checkEncrypted(ctx, o)
	}

	rtmp := firstTCP(o.Endpoints.RTMP)
	api := firstTCP(o.Endpoints.API)
	media := cmp.Or(rtmp, firstTCP(o.Endpoints.HTTP, o.Endpoints.RTC))
	var err error
	switch {
	case media == "" && api == "":
		return lb.ErrNothingToProbe
	case rtmp != "" && api == "":
		err = c.checkRTMP(ctx, o)
	case media != "":
		err = c.CheckPort(ctx, media)
	}
	if err != nil {
		return fmt.Errorf("probe media port: %w", err)
	}
	if api == "" {
		return nil
	}

	var mayBePeer bool
	if c.ServerID != nil && !o.Static && o.Incarnation.Server != "" {
		err = c.checkIdentity(ctx, o)
	} else {
		mayBePeer, err = c.checkAPI(ctx, api)
	}
	if err != nil {
		return fmt.Errorf("probe API: %w", err)
	}

	if mayBePeer && o.Static {
		return c.checkNotTLSOnly(ctx, o)
	}

	return nil
}

// CheckPort is the first step of Check: it returns nil if a TCP endpoint accepts a connection, with
// TLS if it asks for that.
func (c Checker) CheckPort(ctx context.Context, endpoint string) error {
	conn, err := c.dial(ctx, endpoint)
	if err != nil {
		return err
	}
	_ = conn.Close()
	return nil
}

// checkRTMP starts a handshake and half-closes. An RTMP server replies with S0 (RTMP 1.0 section 5.2);
// a full server or other software closes. Only silence fails the check, or a port that wants TLS.
// Where sessions have waited in vain, it does as they do and stays open.
func (c Checker) checkRTMP(ctx context.Context, o lb.Origin) error {
	conn, err := c.dial(ctx, firstTCP(o.Endpoints.RTMP))
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := interruptAtEnd(ctx, conn)
	defer stop()
	_ = rtmpwire.Greet(conn) // the read fails too
	if tcp, ok := conn.(interface{ CloseWrite() error }); ok && !lb.IsOnlyPort(o) {
		_ = tcp.CloseWrite()
	}
	first := make([]byte, 1)
	_, err = conn.Read(first)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return lb.ErrSilentPort
	}

	if o.Static && first[0] != rtmpVersion && c.offersTLS(ctx, firstTCP(o.Endpoints.RTMP)) {
		return uplink.ErrTLSOnly
	}

	return nil
}

// furtherPortOf returns the first endpoint of a TCP protocol that the usual probe leaves out, or "".
func furtherPortOf(o lb.Origin) string {
	for _, port := range lb.OverTCP.Protocols() {
		if endpoint := firstTCP(o.Endpoints.Of(port)); endpoint != "" && !port.Has(lb.IsStandard) {
			return endpoint
		}
	}

	return ""
}

// checkFurtherPort sends a request of RTSP (RFC 2326, section 10.1). A server of another protocol refuses that or closes,
// which also shows that it is alive. Only silence fails the check.
func (c Checker) checkFurtherPort(ctx context.Context, endpoint string) error {
	conn, err := c.dial(ctx, endpoint)
	if err != nil {
		return err
	}
	defer conn.Close()

	stop := interruptAtEnd(ctx, conn)
	defer stop()

	_, _ = io.WriteString(conn, "OPTIONS * RTSP/1.0\r\nCSeq: 1\r\n\r\n") // the read fails too

	_, err = conn.Read(make([]byte, 1))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return lb.ErrSilentPort
	}

	return nil
}

func (c Checker) checkIdentity(ctx context.Context, o lb.Origin) error {
	server, err := c.ServerID(ctx, o)
	if err == nil && server != "" && server != o.Incarnation.Server {
		return lb.OtherOriginError{Server: server}
	}
	return err
}

// checkAPI accepts any HTTP status, since the origin need not be SRS. mayBePeer means that srsx has
// answered, or a server that wants TLS.
func (c Checker) checkAPI(ctx context.Context, endpoint string) (mayBePeer bool, _ error) {
	var connected atomic.Bool
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }}
	request, err := uplink.NewRequest(httptrace.WithClientTrace(ctx, trace), http.MethodGet, endpoint, "/api/v1/versions", http.NoBody)
	if err != nil {
		return false, err
	}
	transport := uplink.NewTransport(c.dial, &http.Transport{DisableKeepAlives: true, MaxResponseHeaderBytes: 16 << 10})
	defer transport.CloseIdleConnections()
	response, err := transport.RoundTrip(request)
	if connected.Load() && errors.Is(err, context.DeadlineExceeded) {
		return false, lb.ErrSilentPort
	}
	if err != nil {
		return false, err
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // the head has shown that it is alive
	return response.StatusCode == http.StatusBadRequest || bytes.Contains(body, []byte(`"srsx"`)), nil
}

// interruptAtEnd makes reads and writes fail when ctx ends, unless stop is called first.
func interruptAtEnd(ctx context.Context, conn net.Conn) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Unix(1, 0)) })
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
