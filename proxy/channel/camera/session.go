package camera

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"srsx/proxy/transport/rtspwire"
)

// slowestKeepAlive is less than half of RTSP's default timeout, since some cameras do not tell their shorter one.
const slowestKeepAlive = 25 * time.Second

// request is what the session asks. RTSP shares its status codes with HTTP.
type request struct {
	method, target string
	header         string // whole lines
}

// session is the dialogue on one connection (RFC 2326). Like ffmpeg, it asks one thing at a time and ignores the
// CSeq of answers, which many cameras get wrong. It is not safe for concurrent use.
type session struct {
	ctx     context.Context //nolint:containedctx // interrupts reads and writes
	socket  *batchedConn
	conn    net.Conn // the socket, or TLS over it
	wire    rtspwire.Reader
	timeout *time.Timer // ends ctx; each request starts it again, until the first picture

	login      rtspwire.Login
	isLoggedIn bool // the camera has accepted the password
	mayRepeat  bool // the last request, if the camera asks for a login

	last     request
	sequence int
	id       string
	base     string // the target of requests for all tracks

	keepAliveMethod string
	keepAliveEvery  time.Duration
}

// dial starts a session that ends with ctx.
func dial(ctx context.Context, dialer Dialer, address Address, timeout *time.Timer) (*session, error) {
	conn, err := dialTCP(ctx, dialer, address)
	if err != nil {
		return nil, err
	}

	s := &session{
		ctx: ctx, socket: newBatchedConn(conn), timeout: timeout, login: rtspwire.Login{Secret: address.login}, base: address.target(),
		keepAliveMethod: "OPTIONS", keepAliveEvery: slowestKeepAlive,
	}
	s.conn = s.socket

	if address.Scheme == "rtsps" {
		s.conn, err = startTLS(ctx, s.socket, address)
	}
	if err != nil {
		_ = conn.Close()
		return nil, err
	}

	context.AfterFunc(ctx, func() {
		_ = conn.SetReadDeadline(time.Now())
		_ = conn.SetWriteDeadline(time.Now().Add(time.Second)) // for TEARDOWN
	})
	return s, nil
}

// ask returns the answer to a request. Any status but success is a [refusalError].
func (s *session) ask(r request) (rtspwire.Message, error) {
	s.timeout.Reset(answerTimeout)

	err := s.send(r)
	for err == nil {
		var m rtspwire.Message
		m, err = s.receive()
		if err == nil && !m.IsFrame() {
			return m, refusalOf(m)
		}
	}

	return rtspwire.Message{}, err
}

// send does not wait for the answer. A wrong password goes out only once, because cameras count those.
func (s *session) send(r request) error {
	s.last = r
	s.mayRepeat = s.isLoggedIn || !s.login.CanSign()

	return s.write(r)
}

func (s *session) write(r request) error {
	s.sequence++
	text := fmt.Sprintf("%s %s RTSP/1.0\r\n%sCSeq: %d\r\nUser-Agent: srsx\r\n", r.method, r.target, r.header, s.sequence)
	if s.id != "" {
		text += "Session: " + s.id + "\r\n"
	}
	if s.login.CanSign() {
		text += "Authorization: " + s.login.Sign(r.method, r.target) + "\r\n"
	}

	_, err := io.WriteString(s.conn, text+"\r\n")
	return err
}

// receive returns the next frame or answer. It logs in, and answers the camera's own requests.
func (s *session) receive() (rtspwire.Message, error) {
	for {
		m, err := s.wire.Read(s)
		if errors.Is(err, rtspwire.ErrTooLong) {
			return m, errLongAnswer
		}
		if err != nil || m.IsFrame() {
			return m, err
		}

		isHandled := true
		if m.Method != "" {
			err = s.answer(m)
		} else {
			isHandled, err = s.note(m)
		}
		if err != nil || !isHandled {
			return m, err
		}
	}
}

func (s *session) answer(m rtspwire.Message) error {
	status := "501 Not Implemented"
	if m.Method == http.MethodOptions || m.Method == "GET_PARAMETER" {
		status = "200 OK"
	}

	_, err := fmt.Fprintf(s.conn, "RTSP/1.0 %s\r\nCSeq: %d\r\n\r\n", status, rtspwire.Number(m.Header.Get("CSeq")))
	return err
}

// note keeps what an answer says about the session, and repeats the request if it lacked a fresh login.
func (s *session) note(m rtspwire.Message) (isRepeated bool, err error) {
	s.isLoggedIn = s.isLoggedIn || (m.Status == http.StatusOK && s.login.CanSign())
	s.login.Read(m.Header)

	id, rest, _ := strings.Cut(m.Header.Get("Session"), ";")
	if s.id == "" {
		s.id = strings.TrimSpace(id)
	}
	if seconds := rtspwire.Number(rtspwire.Parameters(rest)["timeout"]); seconds > 0 {
		s.keepAliveEvery = min(time.Duration(seconds)*time.Second/2, slowestKeepAlive)
	}
	if strings.Contains(m.Header.Get("Public"), "GET_PARAMETER") {
		s.keepAliveMethod = "GET_PARAMETER"
	}

	if m.Status != http.StatusUnauthorized || !s.mayRepeat || !s.login.CanSign() {
		return false, nil
	}

	s.mayRepeat = false
	return true, s.write(s.last)
}

// play does not wait for the answer, because media may come before it.
func (s *session) play() error {
	s.timeout.Reset(answerTimeout)
	s.scheduleKeepAlive()

	return s.send(request{"PLAY", s.base, "Range: npt=0.000-\r\n"})
}

// Read implements [io.Reader] for the wire. It sends the keep-alives, so they need no goroutine.
func (s *session) Read(p []byte) (int, error) {
	for s.ctx.Err() == nil {
		n, err := s.conn.Read(p)
		if n > 0 {
			return n, nil
		}
		if !errors.Is(err, os.ErrDeadlineExceeded) || s.ctx.Err() != nil {
			return 0, err
		}

		s.scheduleKeepAlive()
		err = s.send(request{method: s.keepAliveMethod, target: s.base})
		if err != nil {
			return 0, err
		}
	}

	return 0, s.ctx.Err()
}

// scheduleKeepAlive may undo the deadline that ends the session, so Read looks at ctx afterwards.
func (s *session) scheduleKeepAlive() {
	_ = s.conn.SetReadDeadline(time.Now().Add(s.keepAliveEvery)) // the next read reports a failure
}

// close frees the camera's session at once, since some cameras have room for only one.
func (s *session) close() {
	if s.id != "" {
		_ = s.conn.SetWriteDeadline(time.Now().Add(time.Second))
		_ = s.write(request{method: "TEARDOWN", target: s.base})
	}

	_ = s.socket.Close()
}

func (s *session) isEncrypted() bool { return s.conn != net.Conn(s.socket) }
