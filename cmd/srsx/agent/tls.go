package agent

import (
	"cmp"
	"fmt"
	"path/filepath"
	"sync"

	"srsx/cmd/srsx/backend"
	"srsx/proxy/transport/certs"
	"srsx/proxy/transport/tlsconn"
)

// openTLS loads the certificates, and prepares the handshakes of all listeners.
func (a *agent) openTLS() (err error) {
	c := a.config
	if !c.HasTLS() {
		return nil
	}

	if len(c.ACME) > 0 {
		folder := cmp.Or(c.ACMEDir, filepath.Join(c.DataDir, "acme"))
		a.acme = certs.NewACME(certs.ACMEConfig{
			Names: c.ACME, Directory: c.ACMEURL, Email: c.ACMEEmail, Folder: folder, Log: a.log,
		})
	}

	a.certs, err = certs.Open(c.CertificateFiles(), a.acme, a.log)
	if err != nil {
		return fmt.Errorf("-cert: %w", err)
	}

	config := a.certs.TLS()
	a.certs.ShareTickets(config, a.ticketSecret())
	a.tls = tlsconn.NewServer(tlsconn.Config{TLS: config})
	return nil
}

// ticketSecret returns a function for the group's secret for session tickets, which is zero while
// there is none.
func (a *agent) ticketSecret() func() [32]byte {
	shared := sync.OnceValue(func() func() [32]byte { return backend.SigningKey(a.backend.Fleet, "session tickets", [32]byte{}) })
	return func() [32]byte {
		if !a.backendOpen.Load() {
			return [32]byte{}
		}

		return shared()()
	}
}
