package peertest

import (
	"context"
	"net"
	"net/http"
	"os/exec"
	"time"
)

// Host is a machine other than this one, at which a peer has the default ports.
type Host interface {
	IP() string
	Start(cmd *exec.Cmd) error
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

func start(at Host, cmd *exec.Cmd) error {
	if at == nil {
		return cmd.Start()
	}
	return at.Start(cmd)
}

// PortsAt returns the default ports at a host.
func PortsAt(h Host) *Ports {
	addr := func(port string) string { return net.JoinHostPort(h.IP(), port) }
	return &Ports{
		RTMP: addr("11935"), HTTP: addr("18080"), API: addr("11985"), RTC: addr("18000"), SRT: addr("20080"), RTSP: addr("18554"),
		System: addr("12025"), Cluster: addr("12026"),
		Gossip: addr("12027"), Pprof: "127.0.0.1:6060",
	}
}

// system returns the address of the system API on the peer's own host. Local callers have more
// rights than remote ones.
func (p *Peer) system() string {
	if p.Host == nil {
		return p.System
	}
	_, port, _ := net.SplitHostPort(p.System)
	return net.JoinHostPort("127.0.0.1", port)
}

// client dials from the peer's own host. Keep-alive is off, because an idle connection would count
// as a leak.
func (p *Peer) client() *http.Client {
	// A gzip writer takes 0.8 MB in the peer, which would disturb measurements of its memory.
	transport := &http.Transport{DisableKeepAlives: true, DisableCompression: true}
	if p.Host != nil {
		transport.DialContext = p.Host.DialContext
	}
	return &http.Client{Transport: transport, Timeout: 20 * time.Second}
}
