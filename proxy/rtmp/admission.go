package rtmp

import (
	"slices"
	"strings"

	"srsx/proxy/gate/identify"
	"srsx/proxy/transport/rtmpwire"
)

// A client is admitted for one stream and one direction. Origins take these from more commands
// than publish and play, so the peer writes them into each.

// isAnnouncement reports whether SRS takes a command for the beginning of a publish. It uses
// the name in that command, and ignores the one in publish.
func isAnnouncement(name string) bool {
	return name == "releaseStream" || name == "FCPublish" || name == "FCUnpublish"
}

// writeForOrigin gives connect, the prelude and publish or play the address that the peer has read.
func (c *client) writeForOrigin(s *start) {
	address := c.config.VHosts.OriginRTMP(c.addressOf(s.command))
	c.originURL = address.TcURL

	c.connect.Object = withAddress(c.connectObject(), address)

	c.prelude = slices.DeleteFunc(c.prelude, func(before rawCommand) bool {
		return before.command.Name == "play2" || (!s.publish && isAnnouncement(before.command.Name))
	})
	for i, before := range c.prelude {
		if isAnnouncement(before.command.Name) {
			c.prelude[i] = before.withName(address.Name)
		}
	}

	s.rawCommand = s.withName(address.Name)
}

// withAddress leaves one app and one tcUrl in connect. Origins read the last of several, and some ignore the case of
// a property's name.
func withAddress(object rtmpwire.Object, address identify.RTMP) rtmpwire.Object {
	seen := make(map[string]bool, 2)
	object.Props = slices.DeleteFunc(object.Props, func(p rtmpwire.Property) bool {
		name, _, _ := strings.Cut(p.Name, "\x00")
		if !strings.EqualFold(name, "app") && !strings.EqualFold(name, "tcUrl") {
			return false
		}

		isFirst := (p.Name == "app" || p.Name == "tcUrl") && !seen[p.Name]
		seen[p.Name] = true

		return !isFirst
	})

	object.Set("app", address.App)
	object.Set("tcUrl", address.TcURL)

	return object
}

// isAdmitted reports whether a later command names the stream and the direction of a session.
func (c *client) isAdmitted(s start, command rtmpwire.Command) bool {
	if s.publish != (command.Name == "publish" || isAnnouncement(command.Name)) || command.Name == "play2" {
		return false
	}

	target, err := c.identify(command)

	return err == nil && target.Stream == s.target.Stream && target.Upstream == s.target.Upstream
}

// admitAgain returns a later command as an origin gets it, if it is admitted. Only its name can still change, since
// the origin has got connect.
func (c *client) admitAgain(s start, next rawCommand) (_ rawCommand, isAdmitted bool) {
	if !c.isAdmitted(s, next.command) {
		return next, false
	}

	address := c.config.VHosts.OriginRTMP(c.addressOf(next.command))

	return next.withName(address.Name), address.TcURL == c.originURL
}

// withName returns a command whose first argument is the name of a stream.
func (s rawCommand) withName(name string) rawCommand {
	command := s.command
	command.Args = append([]any{name}, command.Args[min(1, len(command.Args)):]...)

	return rawCommand{command, command.Message(s.message.CSID)}
}
