package site

import (
	"cmp"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"strings"

	"srsx/lb"
	"srsx/lb/locate"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/inet"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/hop"
)

// Redirects reports whether this peer sends viewers to edges.
func (s *Site) Redirects() bool { return s.Settings.Redirect }

// Redirect returns the URL of a viewer's request at the best edge, or "" if this peer should serve it.
func (s *Site) Redirect(r *http.Request, stream lb.Stream, mark wayback.Mark) string {
	return s.redirect("http", r, stream, mark)
}

// RedirectWHEP is [Site.Redirect] for the port -api.
func (s *Site) RedirectWHEP(r *http.Request, stream lb.Stream) string {
	return s.redirect("api", r, stream, wayback.Mark{})
}

func (s *Site) redirect(listener string, r *http.Request, stream lb.Stream, mark wayback.Mark) string {
	question := s.questionOf(r, stream)
	question.Listener = listener

	var edges []lb.EdgeSite
	if mark.Returns() {
		edges = s.Locator.LocateAgain(r.Context(), question, locate.Return{ID: mark.ID, First: mark.Base, HasLeft: mark.Step == wayback.Spare})
	} else {
		edges = s.Locator.Locate(r.Context(), question)
	}
	if len(edges) == 0 || edges[0].Name == s.Node {
		return ""
	}

	edge := edges[0]
	s.Locator.NoteSent(edge.Name, listener, question.Client)

	target := targetAtEdge(r, stream)
	knowsAllEdges := !s.Settings.IsEdgeWithToken()
	if edge.LeadsBack && mark.Returns() {
		target = s.sign(mark.Onward(s.wayBack(r, question).Base), edge, question).AddTo(target)
	} else if edge.LeadsBack && knowsAllEdges && wayback.IsPlaylist(r) {
		target = s.sign(s.wayBack(r, question), edge, question).AddTo(target)
	}

	return edge.Base(listener, "http") + withParameter(target, hop.Located)
}

// sign lets an edge check a mark. A host name that only the viewer has named holds only for that viewer.
func (s *Site) sign(mark wayback.Mark, edge lb.EdgeSite, question lb.EdgeQuestion) wayback.Mark {
	_, address, _ := strings.Cut(mark.Base, "://")

	viewer := question.Client
	if s.isOwnName(urltext.BareHost(address)) {
		viewer = netip.Addr{}
	}

	return s.ClusterKey().ForEdge(edge.Name).Sign(mark, viewer)
}

// isOwnName reports whether the operator has given this peer a host name, by a setting or a certificate.
func (s *Site) isOwnName(host string) bool {
	if strings.EqualFold(host, s.Settings.PublicHost) || s.VHosts.Of(host) != lb.DefaultVHost {
		return true
	}
	if s.Certs == nil {
		return false
	}

	for _, cert := range s.Certs.InUse() {
		if cert.VerifyHostname(host) == nil {
			return true
		}
	}

	return false
}

// WayKey returns the key with which peers sign the way back from this edge.
func (s *Site) WayKey() wayback.Key {
	if s.Link != nil {
		return s.Link.WayKey()
	}

	return s.ClusterKey().ForEdge(s.Node)
}

// wayBack names the address that a viewer has used. A load balancer may have changed its scheme, host and port.
func (s *Site) wayBack(r *http.Request, question lb.EdgeQuestion) wayback.Mark {
	if _, isStated := s.Settings.PublicPort("http"); isStated {
		public := s.AsEdge()
		public.Host = cmp.Or(public.Host, urltext.BareHost(r.Host))

		return wayback.Mark{Step: wayback.Sent, Base: public.Base("http", "http")}
	}

	mark := wayback.Mark{Step: wayback.Guessed, Base: "http://" + r.Host}
	if question.TLS {
		mark.Base = "https://" + r.Host
	}

	_, port, _ := net.SplitHostPort(r.Host) // empty for the default port
	isOwnPort := cmp.Or(port, "80") == strconv.Itoa(int(s.Listeners.Port("http")))
	if !inet.IsForwarded(r) && (r.TLS != nil || isOwnPort) {
		mark.Step = wayback.Sent
	}

	return mark
}

// NoteArrival counts a request at the listener http or api, if it was redirected here.
func (s *Site) NoteArrival(listener string, r *http.Request) {
	if !strings.Contains(r.URL.RawQuery, hop.Located) {
		return
	}

	if listener == "api" {
		s.arrivals.api.Add(1)
	} else {
		s.arrivals.http.Add(1)
	}
}

// targetAtEdge returns a request's path and query as the viewer wrote them. The host name no longer tells the vhost.
func targetAtEdge(r *http.Request, stream lb.Stream) string {
	target := identify.RawPath(r.URL)
	if r.URL.RawQuery != "" {
		target += "?" + r.URL.RawQuery
	}

	named := urltext.SRSQuery(r.URL.RawQuery)
	if stream.VHost != lb.DefaultVHost && named["vhost"]+named["domain"] == "" {
		target = withParameter(target, "vhost="+stream.VHost)
	}

	return target
}

func withParameter(target, parameter string) string {
	if strings.Contains(target, "?") {
		return target + "&" + parameter
	}

	return target + "?" + parameter
}
