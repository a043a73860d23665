//go:build full

package real

import (
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"

	"srsx/test/kit/peertest"
	"srsx/test/kit/realorigin"
	"srsx/test/kit/waittest"
)

// site is one origin behind a proxy, an edge in front of that proxy, and a peer with both roles.
type site struct {
	origin            *realorigin.Origin
	proxy, edge, both *peertest.Peer
}

func newSite(t *testing.T, p realorigin.Program) *site {
	s := &site{}
	proxyPorts := peertest.FreePorts(t)
	var listed string // for -role both, which gets no heartbeats
	var config string
	switch p.Kind {
	case realorigin.SRS:
		s.origin = realorigin.Start(t, p, srsConfigFor(t, p, proxyPorts.System))
		listed = entry("origin", p.Kind, s.origin.Ports)
		config = portsEntry(s.origin)
	case realorigin.MediaMTX:
		control := "127.0.0.1:" + peertest.FreePort(t)
		s.origin = realorigin.Start(t, p, strings.Replace(mediaMTXConfig, "{log}", logOf(t, "origin"), 1)+"api: true\napiAddress: "+control+"\n")
		listed = strings.Replace(entry("origin", p.Kind, s.origin.Ports), "], rtc:", fmt.Sprintf(", %q], rtc:", control), 1)
		config = listed
	case realorigin.Nginx:
		text := strings.NewReplacer("{log}", logOf(t, "origin"), "application live", "application one { live on; meta copy; }\napplication live")
		s.origin = realorigin.Start(t, p, text.Replace(nginxConfig))
		listed = entry("origin", p.Kind, s.origin.Ports)
		config = listed
	}
	s.proxy = peertest.Start(t, peertest.Options{Node: "proxy", Ports: proxyPorts, Config: "origins:\n" + config})
	s.both = peertest.Start(t, peertest.Options{Node: "both", Config: "role: both\norigins:\n" + listed})
	s.edge = peertest.Start(t, peertest.Options{Node: "edge", Config: "role: edge\norigins:\n" + entry("proxy", realorigin.SRS, proxyPorts)})
	s.proxy.AwaitOrigins(t, 1)
	return s
}

// srsConfigFor returns the shipped srs.conf with free ports.
func srsConfigFor(t *testing.T, p realorigin.Program, systemAPI string) string {
	udp := ""
	if p.IsAtLeast("7.0.67") { // an older one takes only a port
		udp = "127.0.0.1:"
	}

	return "pid {dir}/srs.pid;\n" + strings.NewReplacer(
		"127.0.0.1:1935;", "{rtmp};", "127.0.0.1:1985;", "{api};", "127.0.0.1:8080;", "{http};",
		"127.0.0.1:8000;", udp+"{rtc port};", "127.0.0.1:10080;", udp+"{srt port};", "127.0.0.1:12025", systemAPI, "interval  9", "interval 1",
	).Replace(p.ShippedConfig(t))
}

// portsEntry gives the ports that an old SRS does not send. Its heartbeat has another address than loopback.
func portsEntry(o *realorigin.Origin) string {
	port := func(addr string) string {
		_, number, _ := net.SplitHostPort(addr)
		return number
	}
	return fmt.Sprintf("  - {id: origin-1, address: 127.0.0.1, ports: {rtmp: %s, http: %s, api: %s, rtc: %s, srt: %s}}\n",
		port(o.RTMP), port(o.HTTP), port(o.API), port(o.RTC), port(o.SRT))
}

// at returns a stream at a peer, with the paths of the origin.
func (s *site) at(p *peertest.Peer, path string) server {
	return server{Ports: p.Ports, name: "peer", kind: s.origin.Kind, path: path}
}

type originView struct {
	Kind, Version string
	Static        bool
}

func (s *site) viewOfOrigin(t *testing.T, p *peertest.Peer) originView {
	_, text := p.Call(t, "GET", "/api/v1/origins", nil)
	var answer struct {
		Data struct{ Origins []originView }
	}
	if err := json.Unmarshal([]byte(text), &answer); err != nil || len(answer.Data.Origins) != 1 {
		t.Fatalf("origins = %s, %v; want one", text, err)
	}
	return answer.Data.Origins[0]
}

func (s *site) requireDetection(t *testing.T) {
	want := map[realorigin.Kind]string{realorigin.SRS: "srs", realorigin.MediaMTX: "mediamtx", realorigin.Nginx: "nginx-rtmp"}[s.origin.Kind]
	for peer, kind := range map[*peertest.Peer]string{s.proxy: want, s.both: want, s.edge: "srsx"} {
		waittest.Eventually(t, "the kind is "+kind, func() bool { return s.viewOfOrigin(t, peer).Kind == kind })
	}
	version, isSRS := strings.CutPrefix(s.origin.Name, "srs-")
	if got := s.viewOfOrigin(t, s.proxy).Version; isSRS && got != version {
		t.Errorf("version = %q; want %q", got, version)
	}
}
