package agent

import (
	"crypto/x509"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/proxy/admin/doctor"
)

// certificates returns all certificates in use by the path of their file: those for clients, and
// those of the cluster port.
func (a *agent) certificates() map[string]*x509.Certificate {
	byPath := make(map[string]*x509.Certificate)
	if a.certs != nil {
		maps.Copy(byPath, a.certs.InUse())
	}
	if a.raft != nil {
		maps.Copy(byPath, a.raft.Certificates())
	}
	return byPath
}

func (a *agent) collectExpiry(metrics chan<- prometheus.Metric) {
	desc := prometheus.NewDesc("srsx_certificate_expiry_seconds", "Unix time at which a certificate expires, by file.", []string{"file"}, nil)
	for path, cert := range a.certificates() {
		metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(cert.NotAfter.Unix()), path)
	}
}

// expiryFindings names the certificates that have expired or soon will.
func (a *agent) expiryFindings() (findings []doctor.Finding) {
	byPath := a.certificates()
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		finding := doctor.Certificate(a.node, path, byPath[path].NotAfter, time.Now())
		if finding.Level != doctor.OK {
			findings = append(findings, finding)
		}
	}
	return findings
}
