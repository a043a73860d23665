package rtmp

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"srsx/proxy/transport/rtmpwire"
)

var (
	errInsecureRedirect = errors.New("the server redirects from rtmps to rtmp, which would expose the key")
	errForeignRedirect  = errors.New("the server redirects to an address that is not rtmp or rtmps")
)

// remoteCall is one publish or play at a remote server, with the connections that its redirects and
// its login take.
type remoteCall struct {
	remote    Remote
	role      func(location) (*client, start)
	at        location
	login     login
	redirects int
	secrets   []string // that the caller does not know, and so cannot remove from an error
}

func (r Remote) newCall(address string, role func(location) (*client, start)) (*remoteCall, error) {
	at, err := parseLocation(address)
	if err != nil {
		return nil, err
	}
	return &remoteCall{remote: r, role: role, at: at, login: login{user: at.user}}, nil
}

// open returns a connection on which a server has accepted connect, and has been sent publish or play.
func (c *remoteCall) open(ctx context.Context) (*originConn, error) {
	at := c.at
	at.app += c.login.query
	at.tcURL += c.login.query

	caller, command := c.role(at)
	conn, err := c.remote.connect(ctx, at, caller, command)
	if err != nil {
		return c.reopen(ctx, err)
	}
	return conn, nil
}

// reopen connects again if a failure is a redirect or asks for a login. Otherwise it returns the failure.
func (c *remoteCall) reopen(ctx context.Context, failure error) (conn *originConn, err error) {
	refused, _ := errors.AsType[refusedError](failure)
	description := refused.info.Text("description")
	scheme := loginScheme.FindStringSubmatch(description)

	switch {
	case isRedirect(failure):
		err = c.redirect(refused.info)
	case scheme != nil && refused.command == "connect":
		err = c.login.answer(scheme[1], description, c.at.app)
		c.secrets = append(c.secrets, c.login.response)
	default:
		err = failure
	}

	if err != nil {
		return nil, remoteError{err, c.secrets}
	}
	return c.open(ctx)
}

// redirect moves the call to the address in a status. The login starts again there.
func (c *remoteCall) redirect(info rtmpwire.Object) error {
	c.redirects++
	if c.redirects > maxRedirects {
		return errRedirectLoop
	}

	ex, _ := info.Get("ex").(rtmpwire.Object)
	target := cmp.Or(ex.Text("redirect"), ex.Text("redirect2"))
	next, err := c.at.redirected(target)
	if err != nil {
		return err
	}

	// SRS, which adds redirect2, names a coworker by its address and finds the vhost in the tcUrl.
	if ex.Text("redirect2") != "" && next.app == c.at.app {
		next.tcURL = c.at.tcURL
	}

	_, query, _ := strings.Cut(target, "?")
	for pair := range strings.SplitSeq(query, "&") {
		_, value, _ := strings.Cut(pair, "=")
		c.secrets = append(c.secrets, cmp.Or(value, pair))
	}

	c.at = next
	c.login = login{user: c.login.user}
	return nil
}

// redirected returns the location of the same stream at the target of a redirect. That is a tcUrl, to
// which some servers add the stream's name.
func (at location) redirected(target string) (location, error) {
	scheme, rest, _ := strings.Cut(target, "://")
	next, err := parseLocation(target)
	switch {
	case err != nil, !next.secure && !strings.EqualFold(scheme, "rtmp"):
		return location{}, errForeignRedirect
	case at.secure && !next.secure:
		return location{}, errInsecureRedirect
	}

	server := strings.TrimSuffix(next.tcURL, next.app)
	if next.name == "" || withoutQuery(next.name) != withoutQuery(at.name) {
		_, next.app, _ = strings.Cut(strings.TrimSuffix(rest, "/"), "/")
		next.name = at.name
	}

	// Parameters stay unless the target has its own.
	if next.name == withoutQuery(at.name) {
		next.name = at.name
	}
	if next.app == "" || next.app == withoutQuery(at.app) {
		next.app = at.app
	}

	next.tcURL = server + next.app
	return next, nil
}

func withoutQuery(text string) string {
	before, _, _ := strings.Cut(text, "?")
	return before
}
