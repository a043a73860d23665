package rtsp

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"srsx/proxy"
	"srsx/proxy/transport/rtspwire"
)

// The statuses that RTSP adds to those of HTTP (RFC 2326, section 7.1.1).
const (
	statusWrongState  = 455
	statusNoTransport = 461
	statusNoOption    = 551
)

// Refusals. Their words are the reason phrase, which most clients show.
var (
	errAddress     = proxy.Refusal{Status: http.StatusBadRequest, Reason: "the address needs the scheme rtsp, a host and a path"}
	errDescription = proxy.Refusal{Status: http.StatusBadRequest, Reason: "the SDP must have 1 to 16 tracks"}
	errNoStream    = proxy.Refusal{Status: http.StatusNotFound, Reason: "the stream is not published"}
	errNoTrack     = proxy.Refusal{Status: http.StatusNotFound, Reason: "the stream has no such track"}
	errMethod      = proxy.Refusal{Status: http.StatusNotImplemented, Reason: "the method is not supported"}
	errOnlyPlays   = proxy.Refusal{Status: http.StatusMethodNotAllowed, Reason: "the origin takes no encoder by RTSP: use RTMP or SRT"}
	errTunnel      = proxy.Refusal{Status: http.StatusNotImplemented, Reason: "RTSP in an HTTP tunnel is not supported: use TCP or UDP"}
	errVersion     = proxy.Refusal{Status: http.StatusHTTPVersionNotSupported, Reason: "use RTSP 1.0"}
	errOrder       = proxy.Refusal{Status: statusWrongState, Reason: "send DESCRIBE, SETUP, PLAY or ANNOUNCE, SETUP, RECORD on one connection"}
	errMulticast   = proxy.Refusal{Status: statusNoTransport, Reason: "multicast is not supported: use TCP or UDP"}
	errTransport   = proxy.Refusal{Status: statusNoTransport, Reason: "Unsupported Transport: use TCP"}
	errOption      = proxy.Refusal{Status: statusNoOption, Reason: "Option not supported"}
)

// Ends of a connection.
var (
	errTeardown = fmt.Errorf("client sent TEARDOWN: %w", io.EOF)
	errTooMany  = errors.New("too many requests before PLAY or RECORD")
	errSlowTalk = fmt.Errorf("%w: no PLAY or RECORD within %s", proxy.ErrClientSilent, setupTimeout)
	errIdle     = fmt.Errorf("%w: no media for %s", proxy.ErrClientSilent, idleTimeout)
	errNoUDP    = fmt.Errorf("%w: no media has arrived by UDP; open the ports of -rtsp-udp, or set it to off", proxy.ErrClientSilent)
)

// answer is what a request gets besides its status.
type answer struct {
	header []string // lines
	sdp    string
}

// appendTo appends the answer to a request, or the refusal for err.
func (a answer) appendTo(b []byte, request *rtspwire.Message, err error) []byte {
	status := proxy.Refusal{Status: http.StatusOK, Reason: "OK"}
	if err != nil {
		status = proxy.RefusalOf(err)
	}

	// A client sends its password only after 401. It must be Basic: a peer has only the hash of a key, and could not
	// repeat a digest at the next origin.
	if status.Status == http.StatusForbidden || status.Status == http.StatusUnauthorized {
		status.Status = http.StatusUnauthorized
		a.header = []string{`WWW-Authenticate: Basic realm="srsx"`}
	}

	version := "RTSP/1.0"
	if errors.Is(err, errTunnel) {
		version = "HTTP/1.0"
	}

	lines := []string{fmt.Sprintf("%s %d %s", version, status.Status, status.Reason), fmt.Sprintf("CSeq: %.20s", request.Header.Get("CSeq")), "Server: srsx"}

	return rtspwire.AppendText(b, append(lines, a.header...), a.sdp)
}
