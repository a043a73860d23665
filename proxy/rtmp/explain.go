package rtmp

import (
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/transport/rtmpwire"
)

// RequestOf returns the request of a client that takes the last part of a URL's path for the name. command is
// publish or play. Of config it needs only VHosts and Keys.
func RequestOf(config Config, url, command string) (proxy.Request, error) {
	path, _, _ := strings.Cut(url, "?")
	c := &client{config: &config, tcURL: url}
	name := ""
	if hasName := strings.Count(path, "/") > len("///"); hasName {
		c.tcURL = url[:strings.LastIndexByte(path, '/')]
		name = url[len(c.tcURL)+1:]
	}

	first := c.takeStreamKey(rawCommand{rtmpwire.Command{Name: command, Args: []any{name}}, &rtmpwire.Message{}})
	target, err := c.identify(first.command)

	request := target.Request()
	request.Protocol = lb.RTMP
	request.Publish = command == "publish"
	request.KeyID = c.keyID
	return request, err
}
