package rtmp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strings"

	"srsx/lb"
	"srsx/proxy/edge"
	"srsx/proxy/transport/relay"
	"srsx/proxy/transport/rtmpwire"
)

// Remote plays and publishes at servers that are no origins. Addresses have the form
// rtmp[s]://[user:password@]host[:port]/app/name[?query]. It follows redirects, and logs in if the
// server asks for it. Errors may quote the server, and with it a key.
type Remote struct {
	// Dial makes every connection, also after a redirect; required.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// TLS is used for rtmps; default: the system's authorities.
	TLS *tls.Config
	// Engine reads what is played; default: one without a tick.
	Engine *relay.Engine
}

// Play returns once the server has accepted. ctx also bounds the feed.
func (r Remote) Play(ctx context.Context, address string) (edge.Feed, error) {
	call, err := r.newCall(address, location.player)
	if err != nil {
		return nil, err
	}

	f := &feed{
		timeout:  defaultStepTimeout,
		redirect: func(status error) (*originConn, error) { return call.reopen(ctx, status) },
		attach:   func(conn *rtmpwire.Conn) *inbox { return startInbox(ctx, cmp.Or(r.Engine, relay.New(0)), conn) },
	}
	f.originConn, err = call.open(ctx)
	if err != nil {
		return nil, err
	}

	err = f.start()
	if err != nil {
		_ = f.Close()
		return nil, remoteError{err, call.secrets}
	}
	return f, nil
}

// Publish returns once the server has accepted. ctx also bounds the publisher.
func (r Remote) Publish(ctx context.Context, address string) (*Publisher, error) {
	call, err := r.newCall(address, location.encoder)
	if err != nil {
		return nil, err
	}

	conn, err := call.open(ctx)
	for err == nil {
		p, failure := startPublisher(ctx, conn, call.at.name, defaultStepTimeout)
		if failure == nil {
			return p, nil
		}
		conn, err = call.reopen(ctx, failure)
	}
	return nil, err
}

// connect dials a server and sends it a client's commands.
func (r Remote) connect(ctx context.Context, at location, c *client, s start) (*originConn, error) {
	dialing, cancel := context.WithTimeout(ctx, c.config.StepTimeout)
	defer cancel()
	conn, err := r.Dial(dialing, "tcp", at.hostPort)
	if err != nil {
		return nil, err
	}
	if at.secure {
		config := cmp.Or(r.TLS.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
		config.ServerName, _, _ = net.SplitHostPort(at.hostPort)
		secured := tls.Client(conn, config)
		err = secured.HandshakeContext(dialing)
		if err != nil {
			_ = conn.Close()
			return nil, fmt.Errorf("TLS handshake: %w", err)
		}
		conn = secured
	}
	return c.setUpOrigin(ctx, conn, lb.Origin{}, s)
}

// remoteError is an error of the code that talks to origins, for a server that is none.
type remoteError struct {
	error
	secrets []string // are left out of the text
}

func (e remoteError) Error() string {
	const minSecret = 4 // bytes; a shorter one would match ordinary words

	text := strings.ReplaceAll(e.error.Error(), "origin ", "server ")
	for _, secret := range e.secrets {
		if len(secret) >= minSecret {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	return text
}

func (e remoteError) Unwrap() error { return e.error }

// location is an address as RTMP sends it.
type location struct {
	secure    bool
	user      *url.Userinfo // may be nil
	hostPort  string
	tcURL     string
	app, name string // as written, with their parameters
}

// parseLocation splits an address as OBS does: the name is what follows the last slash of the path.
// A path of one part is an app without a name, unless it has the form app?vhost=v/name.
func parseLocation(address string) (location, error) {
	u, err := url.Parse(address)
	if err != nil { // it quotes the address
		return location{}, errors.New("the address is not a valid URL")
	}
	at := location{secure: u.Scheme == "rtmps", user: u.User}
	port := "1935"
	if at.secure {
		port = "443"
	}
	at.hostPort = net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), port))
	_, rest, _ := strings.Cut(address, "://")
	_, rest, _ = strings.Cut(rest, "/")
	path, _, _ := strings.Cut(rest, "?")
	slash := strings.LastIndex(path, "/")
	if slash < 0 {
		slash = strings.LastIndex(rest, "/")
	}
	at.app = rest
	if slash >= 0 {
		at.app = rest[:slash]
		at.name = rest[slash+1:]
	}
	at.tcURL = u.Scheme + "://" + u.Host + "/" + at.app
	return at, nil
}

// player returns a client without a connection, as if it had just sent play.
func (at location) player() (*client, start) {
	connect := []rtmpwire.Property{
		{Name: "flashVer", Value: "LNX 9,0,124,2"},
		{Name: "fpad", Value: false},
		{Name: "capabilities", Value: 15.0},
		{Name: "audioCodecs", Value: 4071.0},
		{Name: "videoCodecs", Value: 252.0},
		{Name: "videoFunction", Value: 1.0},
		{Name: "fourCcList", Value: allCodecs()},
	}
	return at.client(connect, rtmpwire.Command{Name: "createStream"}, rtmpwire.Command{Name: "play", Args: []any{at.name}})
}

// encoder returns a client without a connection, as if it had just sent publish. It talks as ffmpeg
// and OBS do, which every service accepts.
func (at location) encoder() (*client, start) {
	connect := []rtmpwire.Property{
		{Name: "type", Value: "nonprivate"},
		{Name: "flashVer", Value: "FMLE/3.0 (compatible; srsx)"},
	}
	return at.client(connect,
		rtmpwire.Command{Name: "releaseStream", Args: []any{at.name}},
		rtmpwire.Command{Name: "FCPublish", Args: []any{at.name}},
		rtmpwire.Command{Name: "createStream"},
		rtmpwire.Command{Name: "publish", Args: []any{at.name, "live"}},
	)
}

// client numbers the commands that follow connect. The last one is publish or play.
func (at location) client(properties []rtmpwire.Property, commands ...rtmpwire.Command) (*client, start) {
	connect := rtmpwire.Object{Props: append([]rtmpwire.Property{{Name: "app", Value: at.app}, {Name: "tcUrl", Value: at.tcURL}}, properties...)}
	c := &client{
		config: &NewServer(Config{}).config, app: at.app, tcURL: at.tcURL, maxTransaction: 1,
		connect: rtmpwire.Command{Name: "connect", Transaction: 1, Object: connect},
	}
	for _, command := range commands[:len(commands)-1] {
		c.maxTransaction++
		command.Transaction = c.maxTransaction
		c.prelude = append(c.prelude, rawCommand{command, command.Message(rtmpwire.CSIDCommand)})
	}
	last := commands[len(commands)-1]
	c.maxTransaction++
	last.Transaction = c.maxTransaction
	last.StreamID = 1
	return c, start{rawCommand: rawCommand{last, last.Message(rtmpwire.CSIDStatus)}, publish: last.Name == "publish"}
}
