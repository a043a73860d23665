package player

import (
	"cmp"
	"encoding/json"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet"
	"srsx/proxy/web/address"
)

const (
	maxListed  = 100  // streams in one answer
	maxScanned = 2000 // placements read to find them, since some have no publisher
)

// Page tells the player page about its peer. Stream names are often secrets, and a reverse proxy on
// this host can make any visitor look local. So the public port trusts no address by default, and a
// browser on this host asks the system API's port instead.
type Page struct {
	Balancer  lb.Balancer
	Addresses address.Book
	Pulls     func() []client.Pull
	Ports     Ports
	System    string        // port of the system API; empty: disabled
	Dev       bool          // the built-in origin runs
	ListTo    inet.Networks // visitors that see the live streams at the public port
	Trusted   inet.Networks // proxies that may name the visitor
}

type status struct {
	Ports     Ports    `json:"ports"`
	System    string   `json:"system"`
	Dev       bool     `json:"dev"`
	NoOrigin  bool     `json:"no_origin"`
	NoCamera  bool     `json:"no_camera"` // the page does not offer to publish
	Protocols []string `json:"protocols"` // of the origins that are not down

	Listed  bool         `json:"listed"` // the visitor may see the live streams
	Streams []liveStream `json:"streams"`
	More    bool         `json:"more"` // Streams was cut

	Heartbeat string                       `json:"heartbeat"`
	Refused   []client.RefusedRegistration `json:"refused"`
}

type liveStream struct {
	Stream string `json:"stream"`
}

// ServeHTTP serves the status at the public port, or with the parameter stream, the addresses of that
// stream. Neither has a host of the peer or of an origin.
func (p *Page) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	crossSite := r.Header.Get("Origin") != "" // this port lets every site read its responses
	listed := !crossSite && p.ListTo.Contains(p.Trusted.ClientOf(r).Addr())

	switch {
	case !r.URL.Query().Has("stream"):
		s := p.status(r, listed)
		s.Ports.Hosts = nil
		s.write(w)
	case listed:
		p.Addresses.ServeOperator(w, r)
	default:
		p.Addresses.ServePublic(w, r)
	}
}

// ServeOperator serves the full status at the system API's port. The caller must pass the API's
// access rules, except that the request comes from the player page on a loopback address.
func (p *Page) ServeOperator(w http.ResponseWriter, r *http.Request, api *admin.Server) {
	origin := r.Header.Get("Origin")
	r = r.Clone(r.Context())
	r.Header.Del("Origin")
	if !p.isOwnOrigin(origin) || !api.Admits(r) {
		http.Error(w, "only for the player page on this host", http.StatusForbidden)
		return
	}

	w.Header().Set("Access-Control-Allow-Origin", origin)
	if r.URL.Query().Has("stream") {
		p.Addresses.ServeOperator(w, r)
		return
	}

	s := p.status(r, true)
	s.Heartbeat = api.HeartbeatBlock()
	s.Refused = api.Refused(r.Context())
	s.write(w)
}

// isOwnOrigin reports whether an Origin header (RFC 6454) names the public port on loopback.
func (p *Page) isOwnOrigin(origin string) bool {
	u, err := url.Parse(origin)
	if err != nil {
		return false
	}
	port := cmp.Or(u.Port(), map[string]string{"http": "80", "https": "443"}[u.Scheme])
	isLoopback := u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback()
	return port == p.Ports.HTTP && isLoopback
}

func (p *Page) status(r *http.Request, listed bool) status {
	origins := p.Balancer.Origins()
	s := status{
		Ports: p.Ports.SeenBy(r), System: p.System, Dev: p.Dev, NoOrigin: len(origins) == 0, Protocols: protocolsOf(origins...),
		Listed: listed, Streams: []liveStream{},
	}
	s.NoCamera = !p.Dev && !s.NoOrigin && !slices.ContainsFunc(origins, mayServeWebRTC)

	prefix := r.URL.Query().Get("prefix")
	demo := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "demo"}
	if p.Dev && demo.HasPrefix(prefix) { // no secret, and live without a placement
		s.Streams = append(s.Streams, liveStream{Stream: demo.String()})
	}
	if s.Listed {
		p.listLive(&s, prefix)
		// A browser publishes under the escaped form of a name.
		if escaped := (&url.URL{Path: prefix, RawPath: prefix}).EscapedPath(); escaped != prefix {
			p.listLive(&s, strings.ReplaceAll(escaped, "%", "%25"))
		}
	}
	return s
}

// listLive adds the streams that have a publisher, and those of which this edge holds media.
func (p *Page) listLive(s *status, prefix string) {
	pulled := make(map[string]bool)
	for _, pull := range p.Pulls() {
		pulled[pull.Stream] = pulled[pull.Stream] || pull.Buffer > 0
	}
	placements, total := p.Balancer.List(lb.ListQuery{Prefix: prefix, Count: maxScanned})
	s.More = s.More || total > len(placements)
	for _, placement := range placements {
		key := placement.Stream.String()
		isLive := placement.Publishing || pulled[key]
		if !isLive || slices.ContainsFunc(s.Streams, func(l liveStream) bool { return l.Stream == key }) {
			continue
		}
		if len(s.Streams) == maxListed {
			s.More = true
			return
		}
		s.Streams = append(s.Streams, liveStream{Stream: key})
	}
}

// mayServeWebRTC includes each SRS that has registered itself, because the page explains how to turn WebRTC on there.
func mayServeWebRTC(o lb.OriginStatus) bool {
	return !o.Static || len(o.Endpoints.Of(lb.RTC)) > 0
}

// protocolsOf leaves out SRT, which SRS plays only from an SRT publisher.
func protocolsOf(origins ...lb.OriginStatus) []string {
	names := []string{}
	for _, protocol := range lb.CarriesMedia.Protocols() {
		serves := func(o lb.OriginStatus) bool { return o.State != lb.Down && len(o.Endpoints.Of(protocol)) > 0 }
		if protocol != lb.SRT && slices.ContainsFunc(origins, serves) {
			names = append(names, protocol.String())
		}
	}
	return names
}

func (s status) write(w http.ResponseWriter) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store") // it depends on the visitor
	_ = json.NewEncoder(w).Encode(s)
}
