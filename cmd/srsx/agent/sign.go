package agent

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/session/identify"
	"srsx/proxy/transport/hostnet"
)

// sign makes a stream's signed addresses at this peer's ports. called is the host at which the
// operator reached the peer.
func (a *agent) sign(r admin.SignRequest, stream lb.Stream, until time.Time, called string) (admin.Signed, error) {
	hostOf := func(flag string) string {
		if bound, ok := hostnet.Bound(a.config.Listeners()[flag]); ok {
			return cmp.Or(r.Host, a.config.Advertise, bound.String())
		}
		return cmp.Or(r.Host, a.config.Advertise, called)
	}
	if stream.VHost == lb.DefaultVHost {
		stream.VHost = a.vhosts.Of(hostOf("http"))
	} else if a.vhosts.Of(stream.VHost) != stream.VHost {
		return admin.Signed{}, fmt.Errorf("vhost %q is not in the section vhosts; write a slash within an app as %%2F", stream.VHost)
	}
	stream.Name = identify.TrimMediaExt(stream.Name)
	query, err := a.guard.Sign(stream, r.Publish, until)
	if err != nil {
		return admin.Signed{}, err
	}
	if stream.VHost != lb.DefaultVHost {
		query += "&vhost=" + stream.VHost
	}
	signed := admin.Signed{Stream: stream.Short(), Expires: until, Query: query}
	for _, form := range addressForms(stream, r, query) {
		if slices.Contains(a.config.TLSOnly, form.flag) {
			form.scheme += "s"
		}
		lacksMediaPort := form.flag == "api" && a.config.RTC == ""
		if port := a.port(form.flag); port != 0 && !lacksMediaPort {
			address := form.scheme + "://" + hostPort(hostOf(form.flag), port) + form.rest
			signed.Addresses = append(signed.Addresses, admin.Address{Kind: form.kind, URL: address})
		}
	}
	return signed, nil
}

// addressForm is an address without host and port. flag names its listener.
type addressForm struct{ kind, flag, scheme, rest string }

func addressForms(s lb.Stream, r admin.SignRequest, query string) []addressForm {
	escape := func(text string) string { return (&url.URL{Path: text}).EscapedPath() }
	path := s.App + "/" + s.Name
	rtmp := addressForm{"rtmp", "rtmp", "rtmp", "/" + path + "?" + query} // RTMP has no escapes
	rtc := "/?app=" + escape(s.App) + "&stream=" + escape(s.Name) + "&" + query
	srt := "?streamid=#!::r=" + path + "," + strings.NewReplacer("&vhost=", ",h=", "&", ",").Replace(query)
	if r.Publish {
		return []addressForm{rtmp, {"whip", "api", "http", "/rtc/v1/whip" + rtc}, {"srt", "srt", "srt", srt + ",m=publish"}}
	}
	return []addressForm{
		rtmp,
		{"flv", "http", "http", "/" + escape(path) + ".flv?" + query},
		{"hls", "http", "http", "/" + escape(path) + ".m3u8?" + query},
		{"whep", "api", "http", "/rtc/v1/whep" + rtc},
		{"srt", "srt", "srt", srt + ",m=request"},
	}
}
