package player

import (
	"maps"
	"net"
	"net/http"
	"net/netip"

	"srsx/proxy/inet/hostnet"
)

// Ports are this peer's media ports, from which the pages build addresses. An empty port is disabled.
type Ports struct {
	RTMP string `json:"rtmp"`
	HTTP string `json:"http"`
	API  string `json:"api"` // WebRTC signalling
	SRT  string `json:"srt"`
	// Further has the other listeners that are on. The name of each is also its scheme.
	Further map[string]string `json:"further,omitempty"`

	Edge    bool     `json:"edge"`     // the peer makes HTTP-FLV from an origin's RTMP
	TLSOnly []string `json:"tls_only"` // listeners that refuse plain clients

	// Hosts are the addresses of the listeners that are bound to one, by the names above.
	Hosts map[string]netip.Addr `json:"hosts,omitempty"`
}

// SeenBy leaves out the hosts that the browser reaches by the name of the page itself. That
// name may be needed for a certificate, or lead through NAT or a proxy.
func (p Ports) SeenBy(r *http.Request) Ports {
	var local netip.Addr
	if addr, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr); ok {
		local, _ = hostnet.Bound(addr.String())
	}
	p.Hosts = maps.Clone(p.Hosts)
	maps.DeleteFunc(p.Hosts, func(_ string, host netip.Addr) bool {
		isOutOfReach := host.IsLoopback() && !local.IsLoopback()
		return host == local || isOutOfReach
	})
	return p
}
