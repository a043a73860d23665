package checkup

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
func (c *Checker) certificates() map[string]*x509.Certificate {
	byPath := make(map[string]*x509.Certificate)
	if c.Certs != nil {
		maps.Copy(byPath, c.Certs.InUse())
	}

	if c.Backend.Raft != nil {
		maps.Copy(byPath, c.Backend.Raft.Certificates())
	}

	return byPath
}

// CollectExpiry is a [prometheus.CollectorFunc] for the ends of all certificates.
func (c *Checker) CollectExpiry(metrics chan<- prometheus.Metric) {
	desc := prometheus.NewDesc("srsx_certificate_expiry_seconds", "Unix time at which a certificate expires, by file.", []string{"file"}, nil)
	for path, cert := range c.certificates() {
		metrics <- prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, float64(cert.NotAfter.Unix()), path)
	}
}

// expiryFindings names the certificates that have expired or soon will.
func (c *Checker) expiryFindings() (findings []doctor.Finding) {
	byPath := c.certificates()
	for _, path := range slices.Sorted(maps.Keys(byPath)) {
		finding := doctor.Certificate(c.Node, path, byPath[path].NotAfter, time.Now())
		if finding.Level != doctor.OK {
			findings = append(findings, finding)
		}
	}

	return findings
}
