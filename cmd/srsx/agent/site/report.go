package site

import (
	"time"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/lb/locate"
	"srsx/proxy/session/sessions"
)

// Gauge makes the reports of an edge. Set its fields before use.
type Gauge struct {
	Site     lb.EdgeSite
	Sessions func() []*sessions.Entry
	Current  func() *config.Config
	Ready    func() error

	meter sessions.AudienceMeter
}

// Measure returns the edge's report; see [locate.Config].
func (g *Gauge) Measure() lb.EdgeReport {
	report := lb.EdgeReport{EdgeSite: g.Site}
	report.EdgeUsage, report.Pulls = g.meter.Read(g.Sessions(), time.Now(), locate.DefaultRate)
	report.MaxSessions, report.MaxBandwidth = g.Current().EdgeLimits()

	if err := g.Ready(); err != nil {
		report.NotReady = err.Error()
	}

	return report
}

// AsEdge returns where viewers reach this peer.
func (s *Site) AsEdge() lb.EdgeSite {
	c := s.Settings
	edge := lb.EdgeSite{Name: s.Node, Host: c.PublicHost, Region: c.Region, Redirects: c.Redirect, Ports: make(map[string]lb.EdgePort)}

	for _, flag := range []string{"rtmp", "http", "api", "srt"} {
		if port := s.portOf(flag); port.Number != 0 {
			edge.Ports[flag] = port
		}
	}

	return edge
}
