package srt

import (
	"fmt"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/srt/wire"
	"srsx/proxy/transport/hop"
)

// identity is what a stream ID says about a caller. It holds no stream key that this peer knows.
type identity struct {
	request proxy.Request
	pull    edge.Request  // for an edge; without the client
	id      wire.StreamID // with the stream and the direction of the request; see [writeStreamID]
}

// identifyCaller needs only the VHosts, Keys and Defaults of config.
func identifyCaller(config *Config, text string) (c identity, err error) {
	if text == "" {
		text = config.Defaults.emptyID(config.VHosts)
	}

	id, keyID, err := parseWithoutKey(config.Keys, text)
	if err != nil {
		return c, err
	}

	id = config.Defaults.complete(id)
	hops, query := cutHopMark(id.Parameters())

	target, err := config.VHosts.Identify(identify.SRT{Host: id.Host, Path: id.Path, Query: query})
	if err != nil {
		return c, fmt.Errorf("%w: %w", wire.ErrStreamID, err)
	}

	c.request = target.Request()
	c.request.Protocol = lb.SRT
	c.request.Kind = proxy.KindSRT
	c.request.Publish = id.Mode == wire.Publish
	c.request.FromPeer = hops != ""
	c.request.KeyID = keyID

	c.pull = edge.Request{
		Stream: target.Stream, Upstream: target.Upstream, Query: urltext.PullQuery(target.Query, target.Upstream.VHost), Hops: hops,
	}

	c.id = id
	c.id.Path = identify.PathOf(target.Upstream)
	c.id.Host = hostKey(config.VHosts.OriginHost(id.Host, query))

	return c, nil
}

// hostKey returns the value of h= for a vhost. The default one needs none.
func hostKey(vhost string) string {
	if vhost == lb.DefaultVHost {
		return ""
	}

	return vhost
}

// writeStreamID returns the text of an ID for an origin.
//
// An origin with logins, as MediaMTX, decodes no escapes in them, and gives its hook the parameters only of the form
// "publish:PATH". So it gets the login and that form as the caller has sent them.
func writeStreamID(vhosts identify.VHosts, origin lb.Origin, id wire.StreamID) string {
	hasLogins := slices.Contains(vhosts.OriginProfile(origin).LoginParameters, "u")
	if !hasLogins {
		id = wire.StreamID{Mode: id.Mode, Path: id.Path, Host: id.Host, Query: id.Parameters()}
	}

	id.Query = vhosts.OriginSRTQuery(id.Query)

	return id.String()
}

// hopKey carries the hop mark in a stream ID. Peers are joined by "+", since a comma ends a value.
const hopKey = "srsxhop"

// cutHopMark separates the hop mark from the viewer's own parameters.
func cutHopMark(query string) (mark, rest string) {
	parts := strings.Split(query, "&")
	at := slices.IndexFunc(parts, func(part string) bool { return strings.HasPrefix(part, hopKey+"=") })
	if at < 0 {
		return "", query
	}
	mark = strings.ReplaceAll(strings.TrimPrefix(parts[at], hopKey+"="), "+", ",")
	return identify.Unescape(mark), strings.Join(slices.Delete(parts, at, at+1), "&")
}

func hopParameter(mark, self string) string {
	return hopKey + "=" + strings.ReplaceAll(hop.Append(mark, self), ",", "+")
}
