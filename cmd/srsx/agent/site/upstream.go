package site

import (
	"cmp"
	"net/netip"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/admin"
)

// AsUpstream says how an edge outside the cluster reaches this peer. address is the host, if no setting names one.
func (s *Site) AsUpstream(address string) admin.Upstream {
	c := s.Settings
	if c.Role.IsEdge() || s.Listeners.Port("api") == 0 {
		return admin.Upstream{}
	}

	public := publicSite{site: s, called: address}
	upstream := config.UpstreamPeer{Host: public.hostOf("api"), HasTLS: c.HasTLS(), Ports: make(map[string]uint16)}
	for _, flag := range lb.AnyTrait.Names() {
		mapped, _ := c.PublicPort(flag)
		upstream.Ports[flag] = cmp.Or(mapped.Number, s.Listeners.Port(flag))
		upstream.HasTLS = upstream.HasTLS || mapped.TLS
	}

	if upstream.HasTLS {
		upstream.Host = public.certifiedName(upstream.Host)
	}

	_, err := netip.ParseAddr(upstream.Host)

	return admin.Upstream{Entry: upstream.String(), IsGuessed: err == nil && c.PublicHost == "", Redirects: c.Redirect}
}
