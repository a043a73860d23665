package rtsp

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/meter"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
)

// client is a connection until TEARDOWN, with at most one session. Once media flows, the lock of its [exchange] guards it.
type client struct {
	*connection

	farewell []byte // the answer to TEARDOWN, which waits until the session has ended

	unpulled lb.Stream // the source has failed for it, so the player is relayed

	// From DESCRIBE or ANNOUNCE on.
	identity
	session   proxy.Session
	stopWatch func() bool // of the session's context
	sessionID string
	base      string      // of the URLs of a player's tracks
	media     description // as the client knows it
	origin    *originConn // the first one; nil with a feed
	feed      Feed
	routes    []route // by channel

	shortage   error       // of ports at the last SETUP; the reason for the session's end, unless the client goes on by TCP
	numberings []numbering // by track; only with a feed, from PLAY on

	isChallenged bool // see challenge.go
	isStarted    bool
	isPaused     bool
}

// run returns why the client's session has ended.
func (c *client) run(ctx context.Context) error {
	err := c.negotiate(ctx)
	if err != nil {
		return err
	}

	c.stopWatch()
	_ = c.conn.SetDeadline(time.Time{}) // the relay reports a closed connection

	return newExchange(c).run() //nolint:contextcheck // the session's context comes from ctx
}

// negotiate answers requests until PLAY or RECORD has succeeded.
func (c *client) negotiate(ctx context.Context) error {
	defer context.AfterFunc(ctx, c.closer())()

	for !c.isStarted {
		m, err := c.nextRequest()

		switch {
		case listen.IsTimeout(err) && c.isChallenged:
			c.release(nil)
			continue
		case listen.IsTimeout(err):
			return errSlowTalk
		case isFinal(err):
			return c.turnAway(&m, err)
		case err != nil:
			return err
		}

		a, refusal := c.handle(ctx, &m)
		if isFinal(refusal) {
			return c.turnAway(&m, refusal)
		}

		text := a.appendTo(nil, &m, refusal)
		if m.Method == "TEARDOWN" && refusal == nil {
			c.farewell = text
			return errTeardown
		}

		if c.isOnStandby() {
			c.allow(standbyTimeout)
		}

		_, err = c.conn.Write(text)
		if err != nil {
			return err
		}
	}

	return nil
}

// turnAway ends the session, and sends a refusal as the connection's last answer.
func (c *client) turnAway(m *rtspwire.Message, refusal error) error {
	c.release(refusal)
	c.refusal = refusal
	sendLast(c.conn, answer{}.appendTo(nil, m, refusal))

	return refusal
}

// handle answers a request before the start. It may wait for the gate and for the origin.
func (c *client) handle(ctx context.Context, m *rtspwire.Message) (a answer, err error) {
	c.refusal = nil
	unsupported := unsupportedOptions(m)

	switch {
	case strings.HasPrefix(m.Version, "HTTP/"):
		err = errTunnel
	case m.Version != "RTSP/1.0":
		err = errVersion
	case unsupported != "":
		a.header = []string{"Unsupported: " + unsupported}
		err = errOption
	case m.Method == "ANNOUNCE", m.Method == "DESCRIBE" && !c.isDescribedAgain(m):
		return c.attempt(ctx, m)
	case m.Method == "SETUP" && c.routes == nil && !c.request.Publish:
		return c.setUpFirst(ctx, m)
	case m.Method == c.startMethod() && c.hasTransport():
		return c.releaseOnError(c.start(c.session.Context())) //nolint:contextcheck // as above
	default:
		a, err = c.control(m)
	}

	c.refusal = err

	return a, err
}

// unsupportedOptions lists those that a request requires (RFC 2326, section 12.32). It leaves out the back channel of
// ONVIF: the SDP has no such track, so the client goes on without. Not all of them ask again after a refusal.
func unsupportedOptions(m *rtspwire.Message) string {
	const backChannel = "www.onvif.org/ver20/backchannel"

	options := strings.Fields(strings.ReplaceAll(strings.Join(m.Header.Values("Require"), ","), ",", " "))

	return strings.Join(slices.DeleteFunc(options, func(option string) bool { return option == backChannel }), ", ")
}

func (c *client) hasTransport() bool { return slices.ContainsFunc(c.routes, route.isSetUp) }

// isDescribedAgain reports whether a DESCRIBE is for the stream that the player has set up. It then keeps its session.
func (c *client) isDescribedAgain(m *rtspwire.Message) bool {
	return m.Target == c.described && !c.request.Publish && c.hasTransport()
}

// control answers the requests that need no origin, before and after the start. It does not block.
func (c *client) control(m *rtspwire.Message) (answer, error) {
	switch m.Method {
	case http.MethodOptions:
		return answer{header: []string{"Public: OPTIONS, DESCRIBE, ANNOUNCE, SETUP, PLAY, RECORD, PAUSE, GET_PARAMETER, TEARDOWN"}}, nil
	case "GET_PARAMETER", "SET_PARAMETER", "TEARDOWN": // the first two are keepalives
		return c.inSession(), nil
	case "SETUP":
		return c.setUp(m)
	case "DESCRIBE":
		if !c.isDescribedAgain(m) {
			return answer{}, errOrder
		}

		return c.sdpAnswer(), nil
	case "PAUSE":
		if !c.hasTransport() {
			return answer{}, errOrder
		}

		c.isPaused = c.isStarted

		return c.inSession(), nil
	case "PLAY", "RECORD", "ANNOUNCE":
		if !c.isStarted || m.Method != c.startMethod() {
			return answer{}, errOrder
		}

		c.isPaused = false

		return c.inSession(), nil
	default:
		return answer{}, errMethod
	}
}

func (c *client) startMethod() string {
	if c.request.Publish {
		return "RECORD"
	}

	return "PLAY"
}

// inSession returns an answer that names the session. The ID grants nothing: a session belongs to its connection.
func (c *client) inSession(header ...string) answer {
	if c.session != nil {
		header = append(header, "Session: "+c.sessionID+";timeout=60")
	}

	return answer{header: header}
}

// attempt answers a DESCRIBE or ANNOUNCE that needs a new session.
func (c *client) attempt(ctx context.Context, m *rtspwire.Message) (answer, error) {
	if c.refusals >= maxRefusals {
		return answer{}, errTooManyRefusals
	}

	a, err := c.admitAndOpen(ctx, m)
	c.countRefusal(m, err)

	return a, err
}

func (c *client) admitAndOpen(ctx context.Context, m *rtspwire.Message) (answer, error) {
	err := c.admit(ctx, m)
	if err != nil {
		c.refusal = err
		return answer{}, err
	}

	return c.openOrRelay(ctx, m)
}

// admit takes the client through the gate. It ends an earlier session of the connection.
func (c *client) admit(ctx context.Context, m *rtspwire.Message) (err error) {
	isRepeat := c.takeLogin(m)
	if isRepeat {
		return c.passLogin(ctx)
	}

	c.shortage = nil
	c.release(nil)

	c.identity, err = identifyClient(c.config, m.Target, http.Header(m.Header))
	if err != nil {
		return err
	}

	c.pull.Client = c.addr
	c.request.Client = c.addr
	c.request.Connected = c.allowance.since
	c.request.Publish = m.Method == "ANNOUNCE"
	c.request.Shared = !c.request.Publish && c.config.Source != nil && c.unpulled != c.request.Stream
	c.request.Movable = !c.request.Shared

	if c.login == "" && c.request.KeyID == "" { // a password may follow, so a stranger must not pass for this encoder
		c.request.Login = "RTSP from " + c.addr.Addr().String()
	}

	if c.request.Publish {
		c.media, err = parseDescription(string(m.Body))
		c.media.text = streamkey.RemoveAll(c.media.text) // an encoder may use its URL as the title
	}
	if err != nil {
		return err
	}

	session, err := c.config.Opener.Open(ctx, c.request)
	if err != nil {
		return err
	}

	c.session = session
	c.sessionID = rand.Text()[:16]
	c.stopWatch = context.AfterFunc(session.Context(), c.closer()) //nolint:contextcheck // it comes from ctx

	return nil
}

// open answers DESCRIBE or ANNOUNCE of an admitted client.
func (c *client) open(ctx context.Context, m *rtspwire.Message) (a answer, err error) {
	if c.request.Shared {
		c.media, err = c.openFeed(ctx)
	} else {
		c.origin, err = c.openFirstOrigin(ctx)
	}
	if err != nil {
		return a, err
	}

	if c.origin != nil && !c.request.Publish {
		c.media = c.origin.media
	}

	c.routes = make([]route, 2*len(c.media.tracks))
	if c.request.Publish {
		return a, nil
	}

	c.session.Meter().MeasureViewer(meter.AtRest{}) // a recorder may only test the address

	c.described = m.Target
	c.base = baseOf(m.Target)
	c.media, err = parseDescription(c.media.text) // for the controls that the player gets

	return c.sdpAnswer(), err
}

func (c *client) sdpAnswer() answer {
	return answer{header: []string{"Content-Base: " + c.base}, sdp: c.media.text}
}

// start answers the first PLAY or RECORD.
func (c *client) start(ctx context.Context) (answer, error) {
	if c.origin != nil && !c.request.Publish {
		err := c.refreshOrigin(ctx)
		if err != nil {
			return answer{}, err
		}
	}

	var entries []string

	if c.feed != nil {
		entries = c.numberFeed()
	} else {
		info, err := c.origin.start(ctx)
		if err != nil {
			return answer{}, err
		}

		entries = c.translateInfo(info)
	}

	c.isStarted = true
	c.shortage = nil

	if entries == nil {
		return c.inSession("Range: npt=0.000-"), nil
	}

	return c.inSession("Range: npt=0.000-", "RTP-Info: "+strings.Join(entries, ",")), nil
}

// translateInfo returns the entries of the origin's RTP-Info, with the player's URLs. They align the tracks until the first sender reports.
// The first player at MediaMTX may get values for only one track. It is better off without, or that track is 0.1 s late.
func (c *client) translateInfo(info string) (entries []string) {
	for entry := range strings.SplitSeq(info, ",") {
		values := rtspwire.Parameters(entry)
		index := c.origin.media.trackAt(values["url"])
		if index < 0 || !c.routes[2*index].isSetUp() {
			continue
		}

		if values["seq"] != "" && values["rtptime"] != "" {
			entries = append(entries, c.infoEntry(index, values["seq"], values["rtptime"]))
		} else if c.origin.media.tracks[index].kind != "application" {
			return nil
		}
	}

	return entries
}

func (c *client) infoEntry(index int, sequence, stamp string) string {
	return "url=" + c.base + controlOf(index) + ";seq=" + sequence + ";rtptime=" + stamp
}

func (c *client) releaseOnError(a answer, err error) (answer, error) {
	if errors.Is(err, proxy.ErrLoginNeeded) && c.routes == nil {
		c.startChallenge()
	} else if err != nil {
		err = cmp.Or(context.Cause(c.session.Context()), err)
		c.release(err)
	}

	return a, err
}

// release ends the session, if there is one. The connection stays open.
func (c *client) release(reason error) {
	if c.session == nil {
		return
	}

	if c.isChallenged {
		reason = proxy.ErrLoginNeeded
		c.endChallenge()
	}

	c.stopWatch()
	c.session.End(cmp.Or(c.shortage, reason))
	closeRoutes(c.routes)

	if c.origin != nil {
		_ = c.origin.conn.Close()
	}
	if c.feed != nil {
		c.feed.Close()
	}

	c.session = nil
	c.origin = nil
	c.feed = nil
	c.routes = nil
}
