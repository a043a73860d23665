package rtmp

import (
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/rtmp/wire"
	"srsx/proxy/session/streamkey"
)

// A stream key comes as the parameter "key", or in place of the stream's name. This peer takes it out
// of the client's commands before it reads them, so all that follows sees only the public name. A secret
// that this peer does not know stays where it is: the next hop may be a peer that knows it.

// shownKey is the stream key of a client.
type shownKey struct {
	id     string
	secret string
	name   string // the public name, if the secret stands for it
}

// takeStreamKey removes a known stream key from connect and from the prelude, and returns publish or
// play without it.
func (c *client) takeStreamKey(first rawCommand) rawCommand {
	name := first.command.Text(0)
	secret := streamkey.Find(name + " " + c.app + " " + c.tcURL)
	key, err := c.config.Keys.Verify(secret)
	if err != nil {
		return first
	}
	c.key = &shownKey{id: key.ID, secret: secret}
	path, _, _ := strings.Cut(name, "?")
	isForDirection := key.Publish == (first.command.Name == "publish")
	if isForDirection && strings.Trim(path, "/ \t\r\n") == secret {
		c.key.name = key.Stream.Name
		c.connectTo(key.Stream)
	}
	c.removeKeyFromConnect()
	for i, before := range c.prelude {
		c.prelude[i] = c.key.removeFrom(before)
	}
	return c.key.removeFrom(first)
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
	object := c.connectObject()
	object.Props = slices.DeleteFunc(slices.Clone(object.Props), func(p wire.Property) bool { return p.Name == "tcurl" })
	c.app = s.App + query
	c.tcURL = scheme + "://" + authority + "/" + c.app
	object.Set("app", c.app)
	object.Set("tcUrl", c.tcURL)
	c.connect.Object = object
}

// removeKeyFromConnect cleans all properties, because encoders repeat the URL in swfUrl and pageUrl.
func (c *client) removeKeyFromConnect() {
	object := c.connectObject()
	object.Props = slices.Clone(object.Props)
	for i, p := range object.Props {
		if text, isText := p.Value.(string); isText {
			object.Props[i].Value = c.key.removeFromText(text)
		}
	}
	c.connect.Object = object
	c.app = c.key.removeFromText(c.app)
	c.tcURL = c.key.removeFromText(c.tcURL)
}

func (k *shownKey) removeFromText(text string) string {
	if !strings.Contains(text, k.secret) {
		return text
	}
	text, _ = streamkey.Cut(text)
	if k.name == "" {
		return text
	}
	return strings.ReplaceAll(strings.TrimSpace(text), k.secret, k.name)
}

// removeFrom returns a command whose stream name is without the key. k may be nil.
func (k *shownKey) removeFrom(s rawCommand) rawCommand {
	if k == nil || !strings.Contains(s.command.Text(0), k.secret) {
		return s
	}
	command := s.command
	command.Args = slices.Clone(command.Args)
	command.Args[0] = k.removeFromText(command.Text(0))
	return rawCommand{command, command.Message(s.message.CSID)}
}
