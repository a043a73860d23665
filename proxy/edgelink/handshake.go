package edgelink

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"

	"srsx/proxy/edgelink/duplex"
)

// A link starts as an HTTP upgrade (RFC 9110 section 7.8). The edge first asks without its token, and sends that
// only to a server that answers with the challenge. So an origin that is listed by mistake never sees it.
const (
	// Path is where a [Hub] must be mounted on -api.
	Path = "/api/v1/edge-link"

	protocol  = "srsx-edge/1"
	challenge = `Bearer realm="srsx-edge"`
)

var (
	errWrongToken = errors.New("refuses -upstream-token: it has no such token with the role edge, or not for this address")
	errNoHub      = errors.New("takes no edges with a token: it runs an older release, or is not the -api port of srsx")
)

// Identity is what an edge says of itself.
type Identity struct{ ID, Name, Version string }

// goal is the status that ends a successful handshake.
type goal int

const (
	openLink   goal = http.StatusSwitchingProtocols
	onlyVerify goal = http.StatusUpgradeRequired
)

// greet is the edge's side of the handshake.
func greet(conn net.Conn, host string, self Identity, token string, want goal) error {
	query := url.Values{"id": {self.ID}, "name": {self.Name}, "version": {self.Version}}
	request := &http.Request{
		URL:    &url.URL{Host: host, Path: Path, RawQuery: query.Encode()},
		Header: http.Header{"User-Agent": {"srsx"}},
	}

	const maxHandshake = 64 << 10 // bytes
	reader := bufio.NewReader(io.LimitReader(conn, maxHandshake))

	status, header, err := exchange(conn, reader, request)
	if err != nil {
		return err
	}
	if status >= http.StatusInternalServerError { // from a load balancer
		return fmt.Errorf("answers %d %s", status, http.StatusText(status))
	}
	if header.Get("WWW-Authenticate") != challenge {
		return fmt.Errorf("%w (status %d)", errNoHub, status)
	}

	if want == openLink {
		request.Header.Set("Connection", "Upgrade")
		request.Header.Set("Upgrade", protocol)
	}
	request.Header.Set("Authorization", "Bearer "+token)
	status, _, err = exchange(conn, reader, request)

	switch {
	case err != nil:
		return err
	case status == http.StatusUnauthorized:
		return errWrongToken
	case status != int(want):
		return fmt.Errorf("answers %d %s", status, http.StatusText(status))
	default:
		return nil // the edge speaks first, so reader is empty
	}
}

func exchange(conn net.Conn, reader *bufio.Reader, request *http.Request) (status int, _ http.Header, err error) {
	err = request.Write(conn)
	if err != nil {
		return 0, nil, err
	}

	response, err := http.ReadResponse(reader, request)
	if err != nil {
		return 0, nil, err
	}

	return response.StatusCode, response.Header, response.Body.Close()
}

// accept is the peer's side of the handshake, after it has checked the token.
func accept(w http.ResponseWriter) (*duplex.Conn, error) {
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}

	// If this fails, so does the first read.
	_ = conn.SetWriteDeadline(time.Now().Add(maxSilence))
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: "+protocol+"\r\n\r\n")

	return duplex.New(conn, buffered.Reader, maxSilence), nil
}
