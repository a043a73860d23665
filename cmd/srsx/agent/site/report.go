package site

import (
	"cmp"
	"maps"
	"slices"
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
	Origins  func() []lb.OriginStatus

	meter sessions.AudienceMeter
}

// Measure returns the edge's report; see [locate.Config].
func (g *Gauge) Measure() lb.EdgeReport {
	report := lb.EdgeReport{EdgeSite: g.Site}
	report.EdgeUsage, report.Pulls = g.meter.Read(g.Sessions(), time.Now(), locate.DefaultRate)
	report.MaxSessions, report.MaxBandwidth = g.Current().EdgeLimits()

	if c := g.Current(); c.Role.IsEdge() && !c.Clustered() {
		limitToUpstreams(&report, g.Origins())
	}

	if err := g.Ready(); err != nil {
		report.NotReady = err.Error()
	}

	return report
}

// limitToUpstreams takes out of a report what an outside edge cannot pull.
func limitToUpstreams(report *lb.EdgeReport, upstreams []lb.OriginStatus) {
	if !slices.ContainsFunc(upstreams, func(o lb.OriginStatus) bool { return o.State != lb.Down }) {
		report.NotReady = "no upstream is up"
	}

	servesSRT := func(o lb.OriginStatus) bool { return len(o.Endpoints.SRT) > 0 && !lb.IsEncrypted(o.Origin) }
	if !slices.ContainsFunc(upstreams, servesSRT) {
		report.Ports = maps.Clone(report.Ports)
		delete(report.Ports, "srt")
	}
}

// Complete adds to a report what the site knows: the arrivals, and a certificate that viewers would refuse.
func (s *Site) Complete(report lb.EdgeReport) lb.EdgeReport {
	report.Arrivals = map[string]uint64{"http": s.arrivals.http.Load(), "api": s.arrivals.api.Load()}
	report.NotReady = cmp.Or(report.NotReady, s.certificateProblem())

	return report
}

// certificateProblem does not judge the issuer, which viewers may trust although this host does not.
func (s *Site) certificateProblem() string {
	host := s.Settings.PublicHost
	_, isMapped := s.Settings.PublicPort("http") // another server may show its own certificate
	if s.Certs == nil || host == "" || isMapped {
		return ""
	}

	problem := "it has no certificate for " + host
	for _, cert := range s.Certs.InUse() {
		switch {
		case cert.VerifyHostname(host) != nil:
			continue
		case time.Now().After(cert.NotAfter):
			problem = "its certificate has expired"
		case time.Now().Before(cert.NotBefore):
			problem = "its certificate is not valid yet"
		default:
			return ""
		}
	}

	return problem
}

// AsEdge returns where viewers reach this peer.
func (s *Site) AsEdge() lb.EdgeSite {
	c := s.Settings
	edge := lb.EdgeSite{Name: s.Node, Host: c.PublicHost, Region: c.Region, Redirects: c.Redirect, Ports: make(map[string]lb.EdgePort)}
	edge.LeadsBack = true

	for _, flag := range lb.HasURL.Names() {
		if port := s.portOf(flag); port.Number != 0 {
			edge.Ports[flag] = port
		}
	}

	return edge
}
