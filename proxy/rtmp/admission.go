package rtmp

import (
	"slices"
	"strings"

	"srsx/proxy/transport/rtmpwire"
)

// A client is admitted for one stream and one direction. Origins take these from more commands
// than publish and play, and none of them may name another.

// isAnnouncement reports whether SRS takes a command for the beginning of a publish. It uses
// the name in that command, and ignores the one in publish.
func isAnnouncement(name string) bool {
	return name == "releaseStream" || name == "FCPublish" || name == "FCUnpublish"
}

// isAdmitted reports whether a command names the stream and the direction of a session.
func (c *client) isAdmitted(s start, command rtmpwire.Command) bool {
	if s.publish != (command.Name == "publish" || isAnnouncement(command.Name)) || command.Name == "play2" {
		return false
	}
	target, err := c.identify(command)
	return err == nil && target.Stream == s.target.Stream && target.IsWithin(s.target.Spelling)
}

// restrictPrelude keeps the commands before publish or play from naming another stream. A
// publisher's announcements get the name of its publish, since SRS waits for all of them.
func (c *client) restrictPrelude(s start) {
	c.prelude = slices.DeleteFunc(c.prelude, func(before rawCommand) bool {
		return before.command.Name == "play2" || (!s.publish && isAnnouncement(before.command.Name))
	})
	for i, before := range c.prelude {
		if command := before.command; isAnnouncement(command.Name) && command.Text(0) != s.command.Text(0) && !c.isAdmitted(s, command) {
			command.Args = []any{s.command.Text(0)}
			c.prelude[i] = rawCommand{command, command.Message(before.message.CSID)}
		}
	}
}

// namesAppOnce reports whether connect has one app and one tcUrl. Origins read the last of
// several, and some ignore the case of a property's name.
func (c *client) namesAppOnce() bool {
	for _, p := range c.connectObject().Props {
		text, _ := p.Value.(string)
		isOtherApp := strings.EqualFold(p.Name, "app") && text != c.app
		isOtherURL := strings.EqualFold(p.Name, "tcUrl") && c.tcURL != "" && text != c.tcURL
		if isOtherApp || isOtherURL {
			return false
		}
	}
	return !strings.ContainsRune(c.app, 0) // nginx-rtmp stops there
}
