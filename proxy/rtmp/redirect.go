package rtmp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"syscall"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/transport/rtmpwire"
)

const maxRedirects = 2 // that a session follows

func isRedirect(err error) bool {
	refused, _ := errors.AsType[refusedError](err)
	return redirectOf(refused.info) != ""
}

// redirectOf returns the address of a 302 redirect, or "".
func redirectOf(info rtmpwire.Object) string {
	ex, ok := info.Get("ex").(rtmpwire.Object)
	if !ok || ex.Get("code") != 302.0 {
		return ""
	}
	for _, name := range []string{"redirect2", "redirect"} {
		if u, err := url.Parse(ex.Text(name)); err == nil && u.Host != "" {
			return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "1935"))
		}
	}
	return ""
}

// followRedirects repeats the client's commands at the origin that a redirect names. Only the address
// is taken from it, so the stream stays the one that was admitted.
func (c *client) followRedirects(ctx context.Context, permit *proxy.Permit, err error, s start) (up *originConn, _ error) {
	for isRedirect(err) {
		c.redirects++
		if c.redirects > maxRedirects {
			return nil, errRedirectLoop
		}
		refused, _ := errors.AsType[refusedError](err)
		conn, origin, dialErr := c.dialRegistered(ctx, permit, redirectOf(refused.info))
		if dialErr != nil {
			return nil, dialErr
		}
		up, err = c.setUpOrigin(ctx, conn, origin, s)
	}
	return up, err
}

// dialRegistered dials registered origins only, so that an origin cannot point this peer at an
// arbitrary address. A host name counts if it resolves to one: origins register by IP address, but
// often know their coworkers by name.
func (c *client) dialRegistered(ctx context.Context, permit *proxy.Permit, addr string) (net.Conn, lb.Origin, error) {
	permit.Require()

	origin, known := c.config.Registered(addr)
	dialer := net.Dialer{Timeout: c.config.StepTimeout, FallbackDelay: -1} // one address at a time
	if !known {
		dialer.Control = func(_, resolved string, _ syscall.RawConn) error { // runs before connecting
			origin, known = c.config.Registered(resolved)
			if !known {
				return errRedirect
			}
			return nil
		}
	}
	conn, err := dialer.DialContext(ctx, "tcp", addr)
	if err != nil && !known {
		err = errRedirect
	}
	if err == nil && lb.IsEncrypted(origin) {
		conn, err = c.config.Uplink.Secure(c.withProxyHeader(ctx), conn, origin.Endpoints.RTMP[0])
	}
	if err != nil {
		return nil, origin, fmt.Errorf("follow redirect to %.100q: %w", addr, err)
	}
	return conn, origin, nil
}

// awaitMedia forwards the origin's messages until a player's media begins, since a redirect may
// still come. It gives up after a while: the stream may have no publisher yet.
func (x *exchange) awaitMedia() error {
	deadline := time.Now().Add(firstMediaTimeout)
	if x.setup.habits.Redirects {
		deadline = time.Now().Add(redirectWait)
		defer x.watchClient()()
	}
	for time.Now().Before(deadline) {
		_ = x.setup.conn.SetReadDeadline(deadline) // the read reports a closed connection
		kind, length, err := x.setup.conn.PeekHeader()
		isSampleAccess := kind == rtmpwire.TypeData && length == len(sampleAccess)+4 // with two booleans
		beforeMedia := kind == rtmpwire.TypeCommand || isSampleAccess
		if err != nil || !beforeMedia {
			return nil // the relay gets any error but the timeout again
		}
		x.setup.setTimeout(x.client.config.StepTimeout)
		err = x.forwardOne()
		if err != nil {
			return err
		}
	}
	return nil
}

// watchClient ends the wait for the origin if the client leaves. It costs nothing when media comes
// at once.
func (x *exchange) watchClient() (stop func()) {
	client := x.client.conn
	origin := x.setup.conn
	done := make(chan struct{})
	timer := time.AfterFunc(firstMediaTimeout, func() {
		defer close(done)
		defer panics.Recover(x.session.End)
		if !isTimeout(client.AwaitClose()) {
			_ = origin.SetReadDeadline(time.Now()) // fails on a closed connection only
		}
	})
	return func() {
		if !timer.Stop() {
			_ = client.SetReadDeadline(time.Now()) // as above
			<-done
		}
	}
}
