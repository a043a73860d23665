package hook

import (
	"cmp"
	"net/netip"
	"net/url"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/srs"
)

// writeAsSRSProxy changes the fields that SRS's own proxy writes in another way. That program has no list of vhosts,
// so its hooks get the one that the client has named.
func (c *call) writeAsSRSProxy(r *proxy.Request) {
	query, _ := url.ParseQuery(r.Query) // it keeps the pairs that it can read
	named := cmp.Or(query.Get("vhost"), query.Get("domain"))
	host := cmp.Or(named, urltext.BareHost(r.Host))

	if c.VHost == lb.DefaultVHost && (isDomain(host) || (named != "" && r.Protocol == lb.RTMP)) {
		stream := r.Stream
		stream.VHost = host

		c.VHost = host
		c.StreamURL = srs.StreamURL(stream)
	}

	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}

	switch r.Protocol {
	case lb.SRT:
		c.TcURL = "srt://" + cmp.Or(host, "localhost") + "/" + c.App
	case lb.HTTP, lb.RTC:
		c.TcURL = "http://" + cmp.Or(host, lb.DefaultVHost) + "/" + c.App
		c.Param = strings.TrimSuffix("?"+query.Encode(), "?") // sorted by name
	default:
	}
}

// isDomain reports whether a host has a dot, and is no IP address.
func isDomain(host string) bool {
	_, err := netip.ParseAddr(host)

	return err != nil && strings.Contains(host, ".")
}
