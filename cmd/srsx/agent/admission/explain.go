package admission

import (
	"context"
	"errors"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"strings"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/gate"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/gate/owner"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/httpstream"
	"srsx/proxy/rtmp"
	"srsx/proxy/rtsp"
	"srsx/proxy/srt"
	"srsx/proxy/transport/http1"
	"srsx/proxy/webrtc"
)

var errURL = errors.New("want rtmp://, rtsp://, srt://, http:// or webrtc:// with a host and a path, or app/name")

// Explainer implements [admin.ClientRules].
type Explainer struct {
	*access.Guard

	Policy     *Policy
	Gate       *gate.Gate
	VHosts     identify.VHosts
	Placements identify.Placements
	SRT        srt.Defaults
	HTTP       func() *httpstream.Server // returns nil if -http is off
}

// EndShow is [gate.Gate.EndShow].
func (e Explainer) EndShow(ctx context.Context, stream lb.Stream) (bool, group.Gaps, error) {
	return e.Gate.EndShow(ctx, stream)
}

// View returns what decides on clients now.
func (e Explainer) View() access.View { return e.Policy.View() }

// Explain decides on a client without opening a session. An error means that the address is not
// usable, and quotes no key.
func (e Explainer) Explain(address string, from netip.Addr, publish bool) (client.AccessDecision, error) { //nolint:revive // publish is the direction
	request, err := e.requestOf(address, proxy.Request{Publish: publish})
	if err != nil {
		return client.AccessDecision{}, errors.New(e.Redact(err.Error()))
	}

	if publish && !request.Publish {
		return client.AccessDecision{}, errors.New("it can only play; a publisher uses RTMP, WHIP, or SRT with m=publish")
	}

	request.Client = netip.AddrPortFrom(from, 0)

	d := client.AccessDecision{Stream: e.RedactStream(request.Stream).Short(), Publish: request.Publish, From: from.String()}
	d.Grant, d.Hook, err = e.Gate.ExplainAccess(request)
	d.Admitted = err == nil
	d.Reason = "by " + d.Grant.Describe()
	if err != nil {
		d.Reason = strings.NewReplacer(proxy.ErrForbidden.Error()+": ", "", "access: ", "").Replace(err.Error())
	}

	return d, nil
}

// RequestOf returns what the rules see of a client with an address.
func (e Explainer) RequestOf(address string, publish bool) (proxy.Request, error) {
	request, err := e.requestOf(address, proxy.Request{Publish: publish})
	if err != nil {
		return request, err
	}

	return identify.Resolve(request, e.Placements), nil
}

// requestOf lets the protocol of an address read it. asked has the direction for one that tells none.
func (e Explainer) requestOf(address string, asked proxy.Request) (proxy.Request, error) {
	if !strings.Contains(address, "://") {
		name, _, _ := strings.Cut(address, "?")
		s, err := lb.ParseStream(name)
		if err != nil {
			return asked, errURL
		}

		address = "rtmp://" + s.VHost + "/" + s.App + "/" + s.Name + address[len(name):]
	}

	switch scheme, _, _ := strings.Cut(strings.ToLower(address), "://"); scheme {
	case "rtmp", "rtmps":
		return rtmp.RequestOf(rtmp.Config{VHosts: e.VHosts, Keys: e.Keys()}, address, asked.Direction())
	case "rtsp", "rtsps":
		request, err := rtsp.RequestOf(rtsp.Config{VHosts: e.VHosts, Keys: e.Keys()}, address)
		request.Publish = asked.Publish
		return request, err
	case "srt":
		_, id, _ := strings.Cut(address, "streamid=")
		id, _, _ = strings.Cut(id, "&") // the caller's own options follow
		return srt.RequestOf(srt.Config{VHosts: e.VHosts, Keys: e.Keys(), Defaults: e.SRT}, identify.Unescape(id))
	case "webrtc":
		target, err := e.VHosts.Identify(identify.StreamURL(address))
		request := target.Request()
		request.Protocol = lb.RTC
		request.Publish = asked.Publish
		return request, err
	case "http", "https", "ws", "wss":
		return e.requestOfHTTP(address)
	default:
		return asked, errURL
	}
}

func (e Explainer) requestOfHTTP(address string) (proxy.Request, error) {
	u, err := url.Parse(address)
	if err != nil {
		return proxy.Request{}, errURL // err would quote the key
	}

	r := &http.Request{Host: u.Host, URL: u}

	request, isWebRTC, err := webrtc.RequestOf(webrtc.Config{VHosts: e.VHosts, Keys: e.Keys()}, r)
	if isWebRTC {
		return request, err
	}

	if server := e.HTTP(); server != nil {
		if play, isHLS := server.HLS.RequestOf(&http1.Request{Request: r}); isHLS {
			return play, nil
		}
	}

	kind := link.KindOf(u.Path)
	if isFile := path.Ext(u.Path) != "" && (kind == link.UnknownKind || path.Dir(u.Path) == "/"); isFile {
		return owner.RequestOf(e.VHosts.With(e.Placements), r, netip.AddrPort{}), nil
	}

	target, err := e.VHosts.With(e.Placements).Identify(identify.HTTP{Host: u.Host, URL: u})
	request = target.Request()
	request.Protocol = lb.HTTP
	return request, err
}
