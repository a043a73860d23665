package certs_test

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/transport/certs"
	"srsx/test/kit/tlstest"
)

const ticketName = "media.example.com"

// ticketPeer returns the configuration of a peer. Cluster 0 is none.
func ticketPeer(t *testing.T, file string, cluster byte) *tls.Config {
	t.Helper()
	store, err := certs.Open([]certs.File{{Cert: file, Key: file}}, nil, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	config := store.TLS()
	store.ShareTickets(config, func() [32]byte { return [32]byte{cluster} })
	return config
}

// visit connects, keeps the new ticket, and reports whether the session was resumed.
func visit(t *testing.T, client, server *tls.Config) bool {
	t.Helper()
	far, near := net.Pipe()
	defer far.Close()
	go func() {
		defer near.Close()
		_, _ = tls.Server(near, server).Write([]byte("x"))
	}()
	conn := tls.Client(far, client)
	if got, err := io.ReadAll(conn); string(got) != "x" {
		t.Fatalf("read %q, %v", got, err)
	}
	return conn.ConnectionState().DidResume
}

func TestTicketOpensAtPeersWithTheSameSecrets(t *testing.T) {
	ca := tlstest.NewCA(t)
	a := filepath.Join(t.TempDir(), "a.pem")
	b := filepath.Join(t.TempDir(), "b.pem")
	ca.Issue(t, a, ticketName)
	ca.Issue(t, b, ticketName)
	one := ticketPeer(t, a, 1)
	alone := ticketPeer(t, a, 0)
	for name, c := range map[string]struct {
		first, second *tls.Config
		tls13, tls12  bool
	}{
		"same cluster and certificate":     {one, ticketPeer(t, a, 1), true, true},
		"same cluster, other certificate":  {one, ticketPeer(t, b, 1), true, false},
		"other cluster":                    {one, ticketPeer(t, a, 2), false, false},
		"no cluster, same peer":            {alone, alone, true, true},
		"no cluster, same certificate":     {alone, ticketPeer(t, a, 0), true, false},
		"no cluster, other certificate":    {alone, ticketPeer(t, b, 0), false, false},
		"only the certificate of a member": {one, alone, false, false},
	} {
		for version, want := range map[uint16]bool{tls.VersionTLS13: c.tls13, tls.VersionTLS12: c.tls12} {
			client := ca.Trust(ticketName)
			client.MaxVersion = version
			client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
			visit(t, client, c.first)
			if got := visit(t, client, c.second); got != want {
				t.Errorf("%s, %s: resumed is %t", name, tls.VersionName(version), got)
			}
		}
	}
}

// The clocks of the client and of crypto/tls stand still, so only the keys decide.
func TestTicketKeysLastAWeek(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca := tlstest.NewCA(t)
		file := filepath.Join(t.TempDir(), "cert.pem")
		start := time.Now()
		ca.Issue(t, file, ticketName)
		server := ticketPeer(t, file, 1)
		client := ca.Trust(ticketName)
		client.ClientSessionCache = tls.NewLRUClientSessionCache(1)
		client.Time = func() time.Time { return start }
		server.Time = client.Time
		visit(t, client, server)
		for days, want := range map[int]bool{1: true, 7: true, 8: false} {
			time.Sleep(time.Duration(days) * 24 * time.Hour)
			if got := visit(t, client, server); got != want {
				t.Errorf("after %d days: resumed is %t", days, got)
			}
		}
	})
}
