// Package secure ends DTLS and SRTP (RFC 5764) at this peer: for an edge's viewer, for a WHIP encoder, and
// towards that encoder's origin. Its users move the datagrams.
package secure

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/fingerprint"

	"srsx/proxy/panics"
)

const (
	maxQueued        = 32 // datagrams
	handshakeTimeout = 15 * time.Second
	flightInterval   = 250 * time.Millisecond
)

var errFingerprint = errors.New("certificate does not match the fingerprint in the session description")

// Partner is the other side, as its session description has it.
type Partner struct {
	Fingerprint string // the value of a=fingerprint
	IsPassive   bool   // it waits for this peer to start the handshake (RFC 8842 section 5)

	// HangsAtAlert means that it must get no close_notify. After any DTLS record, ffmpeg 9 waits for the next
	// datagram forever. Without one, it notices a closed port at once, and silence after 30 s.
	HangsAtAlert bool
}

// Conn is one DTLS association. It is safe for concurrent use.
type Conn struct {
	identity    *Identity
	partner     Partner
	socket      socket
	established atomic.Pointer[dtls.Conn]
	closing     sync.Once
}

// NewConn returns an association that queues datagrams until its Handshake.
func NewConn(identity *Identity, partner Partner) *Conn {
	return &Conn{
		identity: identity, partner: partner,
		socket: socket{queue: make(chan []byte, maxQueued), closed: make(chan struct{})},
	}
}

// IsDTLS tells DTLS from STUN and SRTP (RFC 7983 section 7).
func IsDTLS(b []byte) bool { return len(b) > 0 && b[0] >= 20 && b[0] < 64 }

// Receive takes a datagram of DTLS. It neither blocks nor keeps b.
func (c *Conn) Receive(b []byte) {
	select {
	case c.socket.queue <- slices.Clone(b):
	default: // the partner will retransmit
	}
}

// Handshake takes up to 15 s. Call it once, and Close after a success. send must not block.
func (c *Conn) Handshake(ctx context.Context, send func(b []byte)) (Keys, error) {
	c.socket.send = send
	conn, err := c.open()
	if err != nil {
		return Keys{}, fmt.Errorf("DTLS: %w", err)
	}

	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()

	// pion cancels a read by a deadline, which the socket does not have.
	stop := context.AfterFunc(ctx, func() { _ = c.socket.Close() })
	err = conn.HandshakeContext(ctx)
	stop()
	if err != nil {
		err = cmp.Or(ctx.Err(), err) // not the closed socket
	}

	var keys Keys
	if err == nil {
		keys, err = deriveKeys(conn, c.partner)
	}
	if err != nil {
		_ = conn.Close()
		return Keys{}, fmt.Errorf("DTLS handshake: %w", err)
	}

	c.established.Store(conn)

	return keys, nil
}

func (c *Conn) open() (*dtls.Conn, error) {
	certificate := dtls.WithCertificates(c.identity.certificate)
	verify := dtls.WithVerifyPeerCertificate(c.verify)
	profiles := dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80)
	pace := dtls.WithFlightInterval(flightInterval)

	if c.partner.IsPassive { // its certificate has no chain, so only verify checks it
		return dtls.ClientWithOptions(&c.socket, placeholderAddr, certificate, verify, profiles, pace, dtls.WithInsecureSkipVerify(true))
	}

	return dtls.ServerWithOptions(&c.socket, placeholderAddr, certificate, verify, profiles, pace, dtls.WithClientAuth(dtls.RequireAnyClientCert))
}

// verify checks the partner's certificate against its session description (RFC 8827 section 6.5).
func (c *Conn) verify(certificates [][]byte, _ [][]*x509.Certificate) (err error) {
	defer panics.Recover(func(reason error) { err = reason }) // pion calls it on a goroutine of its own

	if len(certificates) == 0 {
		return errFingerprint
	}
	certificate, err := x509.ParseCertificate(certificates[0])
	if err != nil {
		return err
	}

	name, want, _ := strings.Cut(c.partner.Fingerprint, " ")
	hash, err := fingerprint.HashFromString(name)
	if err != nil {
		return err
	}

	got, err := fingerprint.Fingerprint(certificate, hash)
	if err != nil || !strings.EqualFold(got, want) {
		return errFingerprint
	}

	return nil
}

// Wait returns when either side has closed the association. Call it after a successful Handshake.
func (c *Conn) Wait() {
	conn := c.established.Load()
	defer conn.Close() //nolint:errcheck // a Close during the handshake has not seen conn

	// Any other result uses up a record, such as a damaged one. pion reports a fatal alert and a closed socket as EOF.
	for {
		_, err := conn.Read(make([]byte, 1))
		if errors.Is(err, io.EOF) {
			return
		}
	}
}

// Close has sent close_notify when it returns, if the handshake was complete. It does not wait for the partner.
func (c *Conn) Close() {
	c.closing.Do(func() {
		c.socket.isMuted.Store(c.partner.HangsAtAlert)
		if conn := c.established.Load(); conn != nil {
			_ = conn.Close()
		}
		_ = c.socket.Close()
	})
}

// socket is the net.PacketConn that pion needs.
type socket struct {
	queue   chan []byte
	send    func(b []byte)
	isMuted atomic.Bool
	closed  chan struct{}
	closing sync.Once
}

// placeholderAddr stands in for the partner's address, which only the relay knows.
var placeholderAddr = &net.UDPAddr{IP: net.IPv4zero, Port: 1} //nolint:gochecknoglobals // a constant

func (s *socket) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-s.queue:
		return copy(b, p), placeholderAddr, nil
	case <-s.closed:
		return 0, nil, net.ErrClosed
	}
}

func (s *socket) WriteTo(b []byte, _ net.Addr) (n int, err error) {
	if s.isMuted.Load() {
		return len(b), nil
	}

	defer panics.Recover(func(reason error) { err = reason }) // as for verify

	s.send(b)

	return len(b), nil
}

func (s *socket) Close() error {
	s.closing.Do(func() { close(s.closed) })
	return nil
}

func (*socket) LocalAddr() net.Addr              { return placeholderAddr }
func (*socket) SetDeadline(time.Time) error      { return nil }
func (*socket) SetReadDeadline(time.Time) error  { return nil }
func (*socket) SetWriteDeadline(time.Time) error { return nil }
