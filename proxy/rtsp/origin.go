package rtsp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy"
	"srsx/proxy/panics"
	"srsx/proxy/transport/hop"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
)

// originConn is this peer's dialogue with one origin. It uses TCP and all tracks, whatever the client has chosen.
type originConn struct {
	conn     net.Conn
	dialedAt time.Time
	in       rtspwire.Reader
	publish  bool
	url      string
	header   []string // lines of each request
	login    rtspwire.Login

	timeout time.Duration // for each answer after the first

	sequence  int
	methods   string // that the origin offers; may be empty
	sessionID string
	base      string // of the URLs of tracks
	media     description
	channels  []int // the origin's, by ours
}

// openFirstOrigin waits for a channel that is starting. MediaMTX answers 404 while it reads the first media.
func (c *client) openFirstOrigin(ctx context.Context) (*originConn, error) {
	const interval = 250 * time.Millisecond

	began := time.Now()

	for {
		o, err := c.openOrigin(ctx, c.session)

		isEarly := errors.Is(err, errNoStream) && c.config.IsStarting != nil && c.config.IsStarting(c.request.Stream)
		if !isEarly || time.Since(began) > answerTimeout || !jobs.Sleep(ctx, interval) {
			return o, err
		}
	}
}

// openOrigin connects to the session's origin, and repeats DESCRIBE or ANNOUNCE. It reads only what is fixed for a session.
func (c *client) openOrigin(ctx context.Context, session proxy.Session) (*originConn, error) {
	o, err := c.dialOrigin(ctx, session)
	if err != nil {
		return nil, err
	}

	err = panics.Call(func() error { return o.open(ctx, c.media.text) })
	if err != nil {
		_ = o.conn.Close()
		return nil, err
	}

	return o, nil
}

// dialOrigin returns a connection that has answered OPTIONS. The kernel also accepts for an origin that hangs.
func (c *client) dialOrigin(ctx context.Context, session proxy.Session) (*originConn, error) {
	const maxTries = 3

	mark := hop.AddPass(hop.Append(c.pull.Hops, c.config.NodeID), hop.PassOf(ctx))

	for try := 1; ; try++ {
		conn, err := session.Dial(ctx)
		if err != nil {
			return nil, err
		}

		o := &originConn{
			conn: conn, dialedAt: time.Now(), publish: c.request.Publish, url: "rtsp://" + c.address, login: rtspwire.Login{Secret: c.login},
			header: []string{"User-Agent: srsx", hop.Header + ": " + mark}, timeout: max(answerTimeout, c.config.SourceTimeout),
		}
		if lb.IsEncrypted(session.Origin()) {
			o.url = "rtsps://" + c.address
		}

		m, err := o.roundTrip(ctx, greetingTimeout, o.request("OPTIONS", o.url, ""))
		if err == nil {
			o.methods = m.Header.Get("Public")
			return o, nil
		}

		_ = conn.Close()

		err = fmt.Errorf("%w: %w", proxy.ErrUnreachable, err)
		if ctx.Err() != nil || try == maxTries || session.Unreachable(ctx, session.Origin(), err) != nil {
			return nil, err
		}
	}
}

// open announces an encoder's SDP, or asks for a player's.
func (o *originConn) open(ctx context.Context, sdp string) (err error) {
	if o.publish && o.methods != "" && !strings.Contains(o.methods, "ANNOUNCE") {
		return fmt.Errorf("%w: %w", proxy.ErrNotServed, errOnlyPlays)
	}

	var m rtspwire.Message

	if o.publish {
		_, err = o.ask(ctx, "ANNOUNCE", o.url, sdp)
	} else {
		m, err = o.ask(ctx, "DESCRIBE", o.url, "", "Accept: application/sdp")
		sdp = string(m.Body)
	}
	if err != nil {
		return err
	}

	o.base = cmp.Or(m.Header.Get("Content-Base"), o.url+"/")

	o.media, err = parseDescription(sdp)
	if err == nil && !o.publish {
		o.media.declareFragments()
	}

	return err
}

// start sets up each track, and sends PLAY or RECORD. It returns the header RTP-Info.
func (o *originConn) start(ctx context.Context) (info string, err error) {
	method := "PLAY"
	mode := ""
	if o.publish {
		method = "RECORD"
		mode = ";mode=record"
	}

	var m rtspwire.Message
	for i, t := range o.media.tracks {
		url := t.control
		if !strings.Contains(url, "://") {
			url = strings.TrimSuffix(o.base, "/") + "/" + url
		}

		channel := 2 * i

		m, err = o.ask(ctx, "SETUP", url, "", fmt.Sprintf("Transport: RTP/AVP/TCP;unicast;interleaved=%d-%d%s", channel, channel+1, mode))
		if err != nil {
			return "", err
		}

		if chosen, isNamed := rtspwire.Parameters(m.Header.Get("Transport"))["interleaved"]; isNamed {
			channel = rtspwire.Number(chosen)
		}

		o.channels = append(o.channels, channel, channel+1)
	}

	m, err = o.ask(ctx, method, o.url, "", "Range: npt=0.000-")
	_ = o.conn.SetDeadline(time.Time{}) // the relay reports a closed connection

	return m.Header.Get("RTP-Info"), err
}

// ask returns an error for any answer but success. The origin gets the client's password only if it asks for one.
func (o *originConn) ask(ctx context.Context, method, url, sdp string, header ...string) (rtspwire.Message, error) {
	wasSigned := o.login.CanSign()

	m, err := o.roundTrip(ctx, o.timeout, o.request(method, url, sdp, header...))
	if err == nil && m.Status == http.StatusUnauthorized && !wasSigned && o.login.CanSign() {
		m, err = o.roundTrip(ctx, o.timeout, o.request(method, url, sdp, header...))
	}
	if err == nil {
		err = o.errorOf(&m)
	}
	if err != nil {
		return m, fmt.Errorf("%s: %w", method, err)
	}

	return m, nil
}

func (o *originConn) request(method, url, sdp string, header ...string) []byte {
	o.sequence++

	lines := append([]string{method + " " + url + " RTSP/1.0", "CSeq: " + strconv.Itoa(o.sequence)}, o.header...)
	if o.sessionID != "" {
		lines = append(lines, "Session: "+o.sessionID)
	}
	if o.login.CanSign() {
		lines = append(lines, "Authorization: "+o.login.Sign(method, url))
	}

	return rtspwire.AppendText(nil, append(lines, header...), sdp)
}

func (o *originConn) roundTrip(ctx context.Context, timeout time.Duration, request []byte) (m rtspwire.Message, err error) {
	defer context.AfterFunc(ctx, func() { _ = o.conn.Close() })()

	_ = o.conn.SetDeadline(time.Now().Add(timeout)) // the write reports a closed connection

	_, err = o.conn.Write(request)
	for err == nil && m.Status == 0 {
		m, err = o.in.Read(o.conn)
	}

	switch {
	case listen.IsTimeout(err):
		return m, fmt.Errorf("%w: %w", proxy.ErrOriginSilent, err)
	case errors.Is(err, io.EOF): // which would be logged as a normal end
		return m, proxy.ErrOriginClosed
	}

	id, _, _ := strings.Cut(m.Header.Get("Session"), ";")
	o.sessionID = cmp.Or(o.sessionID, id)
	o.login.Read(m.Header)

	return m, err
}

// errorOf translates an answer for the client, and for package follow.
func (o *originConn) errorOf(m *rtspwire.Message) error {
	status := proxy.StatusError(m.Status)

	switch {
	case m.Status/100 == 2:
		return nil
	case m.Status/100 == 3:
		return proxy.Refusal{Status: http.StatusBadGateway, Reason: "the origin redirects this path: use its target"}
	case m.Reason == proxy.ErrShutdown.Error():
		return proxy.ErrUpstreamStops
	case m.Status == statusNoTransport:
		return proxy.Refusal{Status: http.StatusBadGateway, Reason: "the origin must allow RTSP over TCP"}
	case m.Status == http.StatusNotFound && !o.publish:
		return fmt.Errorf("%w: %w", errNoStream, lb.ErrNotFound)
	case m.Status == http.StatusUnauthorized && o.login.Secret == "":
		return proxy.ErrLoginNeeded
	case m.Status/100 == 4:
		return fmt.Errorf("%w: %w", proxy.ErrRefused, proxy.Refusal{Status: m.Status, Reason: status.Error()})
	default:
		return status
	}
}
