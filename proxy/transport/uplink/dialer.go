package uplink

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/proxy/inet/fence"
	"srsx/proxy/tracing"
	"srsx/proxy/transport/tlsconn"
)

// stepTimeout bounds TCP's handshake, and then that of TLS.
const stepTimeout = 3 * time.Second

// Dialer connects to endpoints. A nil or zero Dialer trusts the system's roots. It is safe for
// concurrent use.
type Dialer struct {
	roots atomic.Pointer[x509.CertPool]
}

// Trust sets the only roots that later connections accept; nil: those of the system.
func (d *Dialer) Trust(roots *x509.CertPool) { d.roots.Store(roots) }

// Dial connects to an endpoint, and shows that in the trace of ctx. Each error is a [net.OpError] of
// the operation "dial".
func (d *Dialer) Dial(ctx context.Context, endpoint string) (conn net.Conn, err error) {
	dialed := tracing.Step(ctx, "dial")
	defer func() { dialed(err) }()

	conn, err = (&net.Dialer{Timeout: stepTimeout, Control: fence.Check}).DialContext(ctx, "tcp", Address(endpoint))
	if err != nil {
		return nil, err
	}

	return d.Secure(ctx, conn, endpoint)
}

// DialForCheck is Dial with [ResetAtClose], for requests that a peer repeats by itself.
func (d *Dialer) DialForCheck(ctx context.Context, endpoint string) (net.Conn, error) {
	tcp, err := d.Dial(ctx, Address(endpoint))
	if err != nil {
		return nil, err
	}

	ResetAtClose(tcp)

	return d.Secure(ctx, tcp, endpoint)
}

// ResetAtClose makes Close send RST instead of FIN, as HAProxy's checks do. While an origin hangs, its kernel queues
// all checks and requests. When SRS wakes up, it skips those that were reset, and counts the others against
// max_connections.
func ResetAtClose(conn net.Conn) {
	if tcp, isTCP := conn.(*net.TCPConn); isTCP {
		_ = tcp.SetLinger(0) // it fails only for a closed connection
	}
}

// Secure is the second half of Dial, for a caller that has connected to the endpoint's [Address]. It
// returns tcp itself for a plain endpoint, and closes it on failure.
func (d *Dialer) Secure(ctx context.Context, tcp net.Conn, endpoint string) (net.Conn, error) {
	if !HasTLS(endpoint) {
		return tcp, nil
	}

	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()

	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: serverName(endpoint)}
	if d != nil {
		config.RootCAs = d.roots.Load()
	}

	if write, ok := ctx.Value(preambleKey{}).(Preamble); ok {
		write(tcp, endpoint)
	}

	conn, err := tlsconn.Client(ctx, tcp, config)
	if err != nil {
		_ = tcp.Close()
		return nil, &net.OpError{Op: "dial", Net: "tls", Addr: tcp.RemoteAddr(), Err: explain(err)}
	}

	return conn, nil
}

// explain adds the likely cause to the error of a handshake.
func explain(err error) error {
	if refused, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return CertificateError{refused.Err}
	}

	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return err
	}

	return fmt.Errorf("the port may not offer TLS: %w", err)
}

// CertificateError means that an endpoint offers TLS, with a certificate that this peer does not accept.
type CertificateError struct{ error }

func (e CertificateError) Error() string {
	if errors.As(e.error, new(x509.UnknownAuthorityError)) {
		return e.error.Error() + "; name its CA with -upstream-ca"
	}

	return e.error.Error()
}

// ErrTLSOnly means that the server at a plain endpoint refuses clients without TLS.
var ErrTLSOnly error = lb.Verdict{Fault: lb.FaultTLS, Text: "it takes only TLS; use -upstream tls://HOST, or the key tls under origins"}

// Preamble writes what must come before TLS, such as a PROXY header. The handshake reports a failed write.
type Preamble func(tcp net.Conn, endpoint string)

type preambleKey struct{}

// WithPreamble returns a context in which each dial with TLS calls write first.
func WithPreamble(ctx context.Context, write Preamble) context.Context {
	return context.WithValue(ctx, preambleKey{}, write)
}
