package rtmp

import (
	"strings"

	"srsx/lb"
)

// A stream key comes as the parameter "key", or in place of the stream's name. This peer takes it out
// of the client's commands before it reads them, so all that follows sees only the public name.

// takeStreamKey removes the stream keys from connect and from the prelude, and returns publish or play
// without them.
func (c *client) takeStreamKey(first rawCommand) rawCommand {
	name := first.command.Text(0)
	shown := c.config.Keys.Show(name, c.app, c.tcURL)
	c.keyID = shown.ID
	if shown.ID == "" {
		shown = c.config.Keys.ShowName(name, c.app, c.tcURL)
	}

	// The whole address may be in an encoder's field for the server.
	isInServer := isEmptyName(name) && (shown.IsName(c.app) || shown.IsName(c.tcURL))
	isForDirection := shown.Publish == (first.command.Name == "publish")
	if isForDirection && (shown.IsName(name) || isInServer) {
		c.keyAsName = new(shown)
		c.connectTo(shown.Stream)
	}

	c.removeKeyFromConnect()
	for i, before := range c.prelude {
		c.prelude[i] = c.withoutKey(before)
	}
	return c.withoutKey(first)
}

func isEmptyName(name string) bool {
	name, _, _ = strings.Cut(name, "?")
	return strings.Trim(name, "/ ") == ""
}

// connectTo gives connect the app and vhost of a stream, since the key alone says where its client goes.
// The parameters stay.
func (c *client) connectTo(s lb.Stream) {
	scheme, rest, found := strings.Cut(c.tcURL, "://")
	if !found {
		scheme = "rtmp"
		rest = s.VHost
	}
	authority, _, _ := strings.Cut(rest, "/")
	host := authority[strings.LastIndexByte(authority, '@')+1:]
	if c.config.VHosts.Of(host) != s.VHost {
		authority = s.VHost
	}
	query := ""
	if at := strings.IndexByte(rest, '?'); at >= 0 {
		query, _, _ = strings.Cut(rest[at:], "/")
	}
	c.app = s.App + query
	c.tcURL = scheme + "://" + authority + "/" + c.app
}

// removeKeyFromConnect cleans all properties, because encoders repeat the URL in swfUrl and pageUrl.
func (c *client) removeKeyFromConnect() {
	keys := c.config.Keys
	c.app = keys.Remove(c.app)
	c.tcURL = keys.Remove(c.tcURL)

	properties := c.connectObject().Props
	for i, p := range properties {
		if text, isText := p.Value.(string); isText && keys.Remove(text) != text {
			properties[i].Value = keys.Remove(text)
		}
	}
	for i, argument := range c.connect.Args {
		if text, isText := argument.(string); isText {
			c.connect.Args[i] = keys.Remove(text)
		}
	}
}

// withoutKey returns a command with the public name of its stream.
func (c *client) withoutKey(s rawCommand) rawCommand {
	written := s.command.Text(0)
	name := written
	namesStream := len(s.command.Args) > 0 && s.command.Args[0] == any(written)
	if key := c.keyAsName; key != nil && namesStream && (key.IsName(name) || isEmptyName(name)) {
		_, query, _ := strings.Cut(strings.TrimSpace(name), "?")
		name = key.Stream.Name
		query = key.KeepIn(query)
		if query != "" {
			name += "?" + query
		}
	}

	name = c.config.Keys.Remove(name)
	if name == written {
		return s
	}

	return s.withName(strings.TrimSpace(name))
}
