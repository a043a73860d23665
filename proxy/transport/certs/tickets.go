package certs

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"sync"
	"time"
)

// ticketDays is how long a ticket opens, as in crypto/tls (RFC 8446 section 4.6.1).
const ticketDays = 7

// tickets seals session tickets with keys that other peers derive too, so a client resumes at any
// of them. The keys change each day, and come from these secrets:
//
//	          in a cluster                           alone
//	TLS 1.3   the cluster's secret                   the certificate's key
//	TLS 1.2   that secret and the certificate's key  random keys of this process
//
// A ticket of TLS 1.2 holds the session's master secret, so its key would decrypt a recording.
// Neither a backup of the cluster nor a stolen certificate must be enough for that. With TLS 1.3 each
// connection has a key exchange of its own.
type tickets struct {
	clusterSecret func() [32]byte         // zero: none
	certificate   func() *tls.Certificate // nil: none

	own tls.Config // makes and rotates random keys

	mu           sync.Mutex // guards what follows
	inputs       ticketInputs
	tls12, tls13 *tls.Config // hold the keys for inputs
}

type ticketInputs struct {
	secret [32]byte
	cert   *tls.Certificate
	day    int64 // since 1970
}

// ShareTickets makes the session tickets of config, which comes from [Store.TLS], valid at other
// peers. clusterSecret returns zero while this peer has no cluster.
func (s *Store) ShareTickets(config *tls.Config, clusterSecret func() [32]byte) {
	t := &tickets{clusterSecret: clusterSecret, certificate: s.first}
	config.WrapSession = func(state tls.ConnectionState, session *tls.SessionState) ([]byte, error) {
		return t.keysFor(state.Version).EncryptTicket(state, session)
	}
	config.UnwrapSession = func(ticket []byte, state tls.ConnectionState) (*tls.SessionState, error) {
		return t.keysFor(state.Version).DecryptTicket(ticket, state)
	}
}

// first returns the certificate of the first file, or nil.
func (s *Store) first() *tls.Certificate {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.loaded) == 0 {
		return nil
	}
	return s.loaded[0].cert
}

// keysFor returns a configuration that holds the current keys for a version of TLS.
func (t *tickets) keysFor(version uint16) *tls.Config {
	const secondsPerDay = 24 * 60 * 60
	in := ticketInputs{t.clusterSecret(), t.certificate(), time.Now().Unix() / secondsPerDay}
	t.mu.Lock()
	defer t.mu.Unlock()
	if in != t.inputs {
		t.derive(in)
	}
	if version == tls.VersionTLS13 {
		return t.tls13
	}
	return t.tls12
}

func (t *tickets) derive(in ticketInputs) {
	var private []byte
	if in.cert != nil {
		private, _ = x509.MarshalPKCS8PrivateKey(in.cert.PrivateKey) // every key from a file has this form
	}
	t.inputs = in
	t.tls12 = &t.own
	t.tls13 = &t.own
	switch clustered := in.secret != [32]byte{}; {
	case clustered && private != nil:
		t.tls12 = dailyKeys(append(private, in.secret[:]...), in.day)
		t.tls13 = dailyKeys(in.secret[:], in.day)
	case clustered:
		t.tls13 = dailyKeys(in.secret[:], in.day)
	case private != nil:
		t.tls13 = dailyKeys(private, in.day)
	}
}

// dailyKeys seals with today's key. It also opens with tomorrow's, since another peer's clock may
// be ahead.
func dailyKeys(secret []byte, today int64) *tls.Config {
	key := func(day int64) [32]byte {
		mac := hmac.New(sha256.New, secret)
		_, _ = fmt.Fprintf(mac, "srsx session tickets %d", day)
		return [32]byte(mac.Sum(nil))
	}
	keys := [][32]byte{key(today), key(today + 1)}
	for age := range int64(ticketDays) {
		keys = append(keys, key(today-1-age))
	}
	config := new(tls.Config)
	config.SetSessionTicketKeys(keys)
	return config
}
