// Package site shows a peer to people: its streams' public and signed addresses, the console and the
// player page.
package site

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/locate"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/edge"
	"srsx/proxy/edgelink"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/identify"
	"srsx/proxy/http/httpstream/wayback"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/transport/certs"
	"srsx/proxy/web/address"
)

// Site is one peer as its clients reach it.
type Site struct {
	Node      string
	Settings  *config.Config
	Listeners *listeners.Set
	Certs     *certs.Store // nil without TLS
	VHosts    identify.VHosts
	Guard     *access.Guard
	Book      address.Book
	Balancer  lb.Balancer
	Edges     *edge.Monitor
	Locator   *locate.Locator

	ClusterKey func() wayback.Key
	Link       *edgelink.Client // nil unless this is an edge with a token

	arrivals struct{ http, api atomic.Uint64 }
}

// Sign makes a stream's signed addresses at this peer's ports. called is the host at which the
// operator reached the peer.
func (s *Site) Sign(r admin.SignRequest, stream lb.Stream, until time.Time, called string) (admin.Signed, error) {
	site := s.At(r.Host, called)
	stream, err := site.StreamOf(stream)
	if err != nil {
		return admin.Signed{}, err
	}

	query, err := s.Guard.Sign(stream, r.Publish, until)
	if err != nil {
		return admin.Signed{}, err
	}

	addresses := site.Addresses(stream, r.Publish, query)
	return admin.Signed{Stream: stream.Short(), Expires: until, Query: address.WithVHost(query, stream), Addresses: addresses}, nil
}

// At returns the site under a host of the operator's choice, which may be empty. called is as for [Site.Sign].
func (s *Site) At(host, called string) admin.Site { return publicSite{s, host, called} }

// publicSite implements admin.Site.
type publicSite struct {
	site   *Site
	host   string // chosen by the operator; may be empty
	called string // the host at which the operator reached the peer
}

func (p publicSite) StreamOf(s lb.Stream) (lb.Stream, error) {
	vhosts := p.site.VHosts
	if s.VHost == lb.DefaultVHost {
		s.VHost = vhosts.Of(p.hostOf("http"))
	} else if vhosts.Of(s.VHost) != s.VHost {
		return s, fmt.Errorf("vhost %q is not in the section vhosts; write a slash within an app as %%2F", s.VHost)
	}

	s.Name = identify.TrimMediaExt(s.Name)
	return s, nil
}

func (p publicSite) Server(s lb.Stream) string {
	base := p.base("rtmp", "rtmp")
	if base == "" {
		return ""
	}

	return base + "/" + s.App
}

func (p publicSite) Addresses(s lb.Stream, publish bool, query string) []client.Address {
	list := []client.Address{}
	for _, a := range p.site.Book.Lasting(address.Request{Stream: s, Publish: publish, Query: query}) {
		base := p.base(a.Listener, a.Scheme())
		if base != "" {
			list = append(list, client.Address{Kind: a.Kind, URL: base + a.Rest})
		}
	}

	return list
}

// portOf returns the port to hand out for a listener; zero: it is off. With a certificate, HTTP becomes
// HTTPS, which pages need. RTMP stays plain while it may, because many encoders have no TLS.
func (s *Site) portOf(flag string) lb.EdgePort {
	c := s.Settings
	lacksMediaPort := flag == "api" && c.RTC == ""
	if s.Listeners.Port(flag) == 0 || lacksMediaPort {
		return lb.EdgePort{}
	}

	if port, isMapped := c.PublicPort(flag); isMapped {
		return port
	}

	prefersTLS := lb.SpeaksHTTP.Includes(flag) && c.HasTLS()

	return lb.EdgePort{Number: s.Listeners.Port(flag), TLS: prefersTLS || slices.Contains(c.TLSOnly, flag)}
}

// base returns scheme://host:port of a listener, or "" if it is off.
func (p publicSite) base(flag, scheme string) string {
	port := p.site.portOf(flag)
	if port.Number == 0 {
		return ""
	}

	host := p.hostOf(flag)
	if port.TLS {
		scheme += "s"
		host = cmp.Or(p.host, p.certifiedName(host))
	}

	return scheme + "://" + listeners.HostPort(host, port.Number)
}

func (p publicSite) hostOf(flag string) string {
	c := p.site.Settings
	bound, isBound := hostnet.Bound(c.Listeners()[flag])
	if isBound {
		return cmp.Or(p.host, c.PublicHost, c.Advertise, bound.String())
	}

	return cmp.Or(p.host, c.PublicHost, c.Advertise, p.called)
}

// certifiedName returns host if a certificate is valid for it. Otherwise it prefers a name of a
// certificate, unless that name would select another vhost.
func (p publicSite) certifiedName(host string) string {
	if p.site.Certs == nil { // a proxy in front has them
		return host
	}

	var names []string
	for _, cert := range p.site.Certs.InUse() {
		if cert.VerifyHostname(host) == nil {
			return host
		}

		names = append(names, cert.DNSNames...)
	}

	names = slices.DeleteFunc(names, func(name string) bool {
		return strings.HasPrefix(name, "*") || p.site.VHosts.Of(name) != p.site.VHosts.Of(host)
	})
	if len(names) == 0 {
		return host
	}

	return slices.Min(names)
}
