package port

import (
	"context"
	"crypto/x509"
	"time"

	"srsx/lb/jobs"
)

const renewalShare = 3 // see renewalNotice

// certMonitor logs changes, faults and the coming expiry of this peer's certificate.
type certMonitor struct {
	port     *Port
	logged   *x509.CertPool // identifies the set last logged
	refused  bool           // result of the last check
	reminded time.Time
}

func (m *certMonitor) run(ctx context.Context) {
	m.check(ctx, time.Now())
	for jobs.Sleep(ctx, certificateCheckInterval) {
		m.check(ctx, time.Now())
	}
}

func (m *certMonitor) check(ctx context.Context, now time.Time) {
	self := m.port.self
	certs := m.port.config.Certs
	log := m.port.config.Log
	used := certs.current()
	own := used.own.Leaf
	if used.roots != m.logged {
		var ca []string
		for _, cert := range used.ca {
			ca = append(ca, cert.Subject.CommonName)
		}
		log.InfoContext(ctx, "certificates in use", "names", own.DNSNames, "until", own.NotAfter, "issuer", own.Issuer.CommonName, "ca", ca)
		*m = certMonitor{port: m.port, logged: used.roots}
	}
	err := certs.Check(self.nodeName, self.clusterName)
	if err != nil && !m.refused {
		log.ErrorContext(ctx, "other peers will refuse this one", "err", err, "next", "correct the files of -tls-ca, -tls-cert and -tls-key")
	}
	m.refused = err != nil
	notice := min(renewalNotice, own.NotAfter.Sub(own.NotBefore)/renewalShare)
	if left := own.NotAfter.Sub(now); left > 0 && left < notice && now.Sub(m.reminded) >= renewalRepeat {
		log.WarnContext(ctx, "certificate has to be renewed", "until", own.NotAfter, "days_left", int(left.Hours()/24))
		m.reminded = now
	}
}
