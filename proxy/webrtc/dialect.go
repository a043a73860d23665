package webrtc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/origin/kind"
	"srsx/proxy/transport/uplink"
	"srsx/proxy/webrtc/relay"
	"srsx/proxy/webrtc/sdp"
)

// dialectOf returns an origin's dialect, with the paths that are configured for it.
func (s *Server) dialectOf(ctx context.Context, o lb.Origin) (d kind.Dialect) {
	if s.config.Profiles != nil {
		d = s.config.Profiles.Await(ctx, o).Dialect
	}
	paths := s.config.PathsOf(o)
	d.WHIP = cmp.Or(paths.WHIP, d.WHIP)
	d.WHEP = cmp.Or(paths.WHEP, d.WHEP)
	return d
}

// ownPath returns the path of a stream's WHIP or WHEP endpoint, or "" if the origin has SRS's paths.
// direction is "whip" or "whep".
func ownPath(d kind.Dialect, direction, vhost string, upstream lb.Stream) string {
	template := d.WHEP
	if direction == "whip" {
		template = d.WHIP
	}
	switch {
	case upstream.App == "" && d.OnePartPaths:
		template = cmp.Or(template, "/{app}/{stream}/"+direction) // a peer takes this form too
		return fill(strings.Replace(template, "{app}/", "", 1), vhost, upstream)
	case template != "":
		return fill(template, vhost, identify.WithApp(upstream))
	default:
		return ""
	}
}

// translatedPath is the resource of a session that was made by SRS's JSON API. The origin has none.
const translatedPath = "/rtc/v1/whip/json"

// forwardOffer forwards an offer. For an SRS without WHEP, it turns WHIP and WHEP into calls of the
// JSON API, and the answer back.
func (s *Server) forwardOffer(ctx context.Context, permit *proxy.Permit, r *http.Request, o lb.Origin, d kind.Dialect, to endpoint, offer []byte) (*response, error) {
	c, isOffer := callOf(to.path, to.query)
	isWHIP := isOffer && !c.jsonAPI && c.streamPath == "" // or WHEP, in SRS's form
	if !d.JSONOnly || !isWHIP || len(o.Endpoints.API) == 0 {
		return s.forward(ctx, permit, r, o, to.path, to.query, offer)
	}
	query := withoutReserved(to.query)
	streamURL, err := s.streamURLOf(cmp.Or(r.Host, uplink.Authority(o.Endpoints.API[0])), query)
	if err != nil {
		return nil, err
	}
	message := envelope{}
	message.set("streamurl", streamURL)
	if !s.config.HidesClients {
		message.set("clientip", s.config.Trusted.ClientOf(r).Addr().String())
	}
	r = r.Clone(ctx)
	r.Header.Set("Content-Type", "application/json")
	resp, err := s.forward(ctx, permit, r, o, jsonPath(c.publish), query, message.withSDP(offer))
	if err != nil || !resp.ok() {
		return resp, err
	}
	return resp, resp.translate(relay.SessionKind(c.publish), offer)
}

// jsonPath returns a path of SRS's JSON API. Without the final slash SRS answers 302, which clients follow with GET or not at all.
func jsonPath(publish bool) string {
	return map[bool]string{true: "/rtc/v1/publish/", false: "/rtc/v1/play/"}[publish]
}

// streamURLOf returns the streamurl for the host and the query that an origin would get by WHIP.
func (s *Server) streamURLOf(host, query string) (string, error) {
	target, err := s.config.VHosts.Identify(identify.WHIP{Host: host, Query: query})
	if err != nil {
		return "", err
	}

	target.Query = urltext.WithoutSlashes(without(query, "app", "stream"))

	return s.config.VHosts.OriginStreamURL(identify.StreamURL("webrtc://"+host), target), nil
}

// translate turns a response of the JSON API into one of WHIP.
func (resp *response) translate(action string, offer []byte) error {
	var reply envelope
	if json.Unmarshal(resp.body, &reply) != nil {
		return errAnswer
	}
	answer := []byte(reply.text("sdp"))
	server, ok := sdp.CredentialsOf(answer)
	if !ok {
		return fmt.Errorf("%w: %w", errRefusedJSON, proxy.ErrRefused)
	}
	client, _ := sdp.CredentialsOf(offer)
	resp.status = http.StatusCreated
	resp.body = answer
	resp.header.Set("Content-Type", "application/sdp")
	resp.header.Set("Location", translatedPath+"?action="+action+"&session="+server.Ufrag+":"+client.Ufrag)
	return nil
}

// isTranslated reports whether only the peers know a resource. Its session ends at the origin when
// the client closes DTLS, or after the origin's timeout.
func isTranslated(target string) bool {
	path, query, _ := strings.Cut(target, "?")
	isAtPeer := strings.Contains(query, "&"+hintParameter+"=") // an edge's upstream has translated it
	return strings.HasSuffix(path, translatedPath) && !isAtPeer
}
