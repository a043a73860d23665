package edgelink

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"github.com/gobwas/ws"

	"srsx/lb"
	"srsx/proxy/transport/uplink"
)

// A link starts as an HTTP upgrade (RFC 9110 section 7.8). The edge first asks without its token, and sends that
// only to a server that answers with the challenge. So an origin that is listed by mistake never sees it.
const (
	// Path is where a [Hub] must be mounted on -api.
	Path = "/api/v1/edge-link"

	challenge = `Bearer realm="srsx-edge"`
)

var (
	errWrongToken = errors.New("refuses -upstream-token: it has no such token with the role edge, or not for this address")
	errNoHub      = errors.New("takes no edges with a token: it is not the -api port of srsx")
	errNoUpgrade  = errors.New("answers 426 Upgrade Required: a load balancer on the way must pass WebSocket")
)

// Identity is what an edge says of itself.
type Identity struct{ ID, Name, Version string }

// upgrade is a value of the header Upgrade.
type upgrade string

const (
	webSocket  upgrade = "websocket" // many load balancers pass no other
	onlyVerify upgrade = ""
)

func upgradeOf(r *http.Request) upgrade { return upgrade(strings.ToLower(r.Header.Get("Upgrade"))) }

// greeting is the edge's side of one handshake.
type greeting struct {
	config   *Config
	endpoint string
	conn     net.Conn // nil before the first request
}

// dial returns a connection on which upstream has accepted the token.
func (c *Client) dial(ctx context.Context, upstream lb.Origin, want upgrade) (net.Conn, error) {
	g := greeting{config: &c.config, endpoint: upstream.Endpoints.API[0]}

	err := g.requireHub(ctx)
	if err == nil {
		err = g.showToken(ctx, want)
	}
	if err != nil && g.conn != nil {
		_ = g.conn.Close()
	}

	return g.conn, err
}

func (g *greeting) requireHub(ctx context.Context) error {
	status, header, err := g.ask(ctx, http.Header{})

	switch {
	case err != nil:
		return err
	case status >= http.StatusInternalServerError: // from a load balancer
		return fmt.Errorf("answers %d %s", status, http.StatusText(status))
	case header.Get("WWW-Authenticate") != challenge:
		return fmt.Errorf("%w (status %d)", errNoHub, status)
	default:
		return nil
	}
}

func (g *greeting) showToken(ctx context.Context, want upgrade) error {
	header := http.Header{"Authorization": {"Bearer " + g.config.Token}}
	if want == webSocket { // RFC 6455 section 4.1
		header.Set("Connection", "Upgrade")
		header.Set("Upgrade", string(want))
		header.Set("Sec-WebSocket-Version", "13")
		header.Set("Sec-WebSocket-Key", base64.StdEncoding.EncodeToString([]byte(rand.Text()[:16])))
	}

	status, _, err := g.ask(ctx, header)

	switch {
	case err != nil:
		return err
	case status == http.StatusUnauthorized:
		return errWrongToken
	case status == http.StatusUpgradeRequired && want == onlyVerify:
		return nil
	case status == http.StatusUpgradeRequired:
		return errNoUpgrade
	case status != http.StatusSwitchingProtocols:
		return fmt.Errorf("answers %d %s", status, http.StatusText(status))
	}

	if want == webSocket {
		g.conn = newFramedConn(g.conn, bufio.NewReader(g.conn), ws.StateClientSide)
	}

	return nil
}

// ask makes one request. It connects again if the server has closed after its last response (RFC 9112 section 9.5).
func (g *greeting) ask(ctx context.Context, header http.Header) (status int, answer http.Header, err error) {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()

	if g.conn != nil {
		status, answer, err = g.exchange(ctx, header)
		if err == nil || ctx.Err() != nil {
			return status, answer, ctx.Err()
		}

		_ = g.conn.Close()
	}

	conn, err := g.config.Dial(ctx, g.endpoint)
	if err != nil {
		return 0, nil, err
	}

	g.conn = conn
	status, answer, err = g.exchange(ctx, header)

	return status, answer, cmp.Or(ctx.Err(), err)
}

func (g *greeting) exchange(ctx context.Context, header http.Header) (status int, _ http.Header, err error) {
	const maxResponse = 64 << 10 // bytes

	conn := g.conn
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()

	header.Set("User-Agent", "srsx")
	query := url.Values{"id": {g.config.ID}, "name": {g.config.Name}, "version": {g.config.Version}}
	request := &http.Request{URL: &url.URL{Host: uplink.Authority(g.endpoint), Path: Path, RawQuery: query.Encode()}, Header: header}

	err = request.Write(conn)
	if err != nil {
		return 0, nil, err
	}

	// On the link the edge speaks first, so this reader ends empty.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxResponse)), request)
	if err != nil {
		return 0, nil, err
	}

	return response.StatusCode, response.Header, response.Body.Close()
}
