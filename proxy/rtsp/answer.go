package rtsp

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"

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
	errVersion     = proxy.Refusal{Status: http.StatusHTTPVersionNotSupported, Reason: "use RTSP 1.0"}
	errOrder       = proxy.Refusal{Status: statusWrongState, Reason: "send DESCRIBE, SETUP, PLAY or ANNOUNCE, SETUP, RECORD on one connection"}
	errOtherTracks = proxy.Refusal{Status: statusWrongState, Reason: "the stream has other tracks now: send DESCRIBE again"}
	errMulticast   = proxy.Refusal{Status: statusNoTransport, Reason: "multicast is not supported: use TCP or UDP"}
	errTransport   = proxy.Refusal{Status: statusNoTransport, Reason: "Unsupported Transport: use TCP"}
	errOption      = proxy.Refusal{Status: statusNoOption, Reason: "Option not supported"}
)

// Refusals that end the connection.
var (
	errTunnel          = proxy.Refusal{Status: http.StatusNotImplemented, Reason: "RTSP in an HTTP tunnel is not supported: use TCP or UDP"}
	errNotRTSP         = proxy.Refusal{Status: http.StatusBadRequest, Reason: "this is not a request of RTSP"}
	errTooLarge        = proxy.Refusal{Status: http.StatusRequestEntityTooLarge, Reason: "the request is too large"}
	errTooManyRequests = proxy.Refusal{Status: http.StatusTooManyRequests, Reason: "too many requests before PLAY or RECORD"}
	errTooManyRefusals = proxy.Refusal{Status: http.StatusTooManyRequests, Reason: "too many refused requests on one connection"}
)

// isFinal reports whether an error is one of those.
func isFinal(err error) bool {
	refusal, _ := errors.AsType[proxy.Refusal](err)
	return slices.Contains([]proxy.Refusal{errTunnel, errNotRTSP, errTooLarge, errTooManyRequests, errTooManyRefusals}, refusal)
}

// refusalOfInput translates the errors of a reader. Those of the connection stay as they are.
func refusalOfInput(err error) error {
	switch {
	case errors.Is(err, rtspwire.ErrTooLong):
		return errTooLarge
	case errors.Is(err, rtspwire.ErrNotRTSP):
		return errNotRTSP
	default:
		return err
	}
}

// Ends of a session.
var (
	errTeardown = fmt.Errorf("client sent TEARDOWN: %w", io.EOF)
	errSlowTalk = fmt.Errorf("%w: no PLAY or RECORD in time", proxy.ErrClientSilent)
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
