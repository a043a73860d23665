package fanout

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/pion/dtls/v3"
	"github.com/pion/dtls/v3/pkg/crypto/fingerprint"
	"github.com/pion/dtls/v3/pkg/crypto/selfsign"
	"github.com/pion/srtp/v3"

	"srsx/proxy/panics"
	"srsx/proxy/transport/datagram"
)

const maxHandshake = 32 // queued DTLS datagrams

var errFingerprint = errors.New("certificate does not match the offer's fingerprint")

// Identity is the DTLS certificate that an edge presents to viewers.
type Identity struct {
	certificate tls.Certificate
	fingerprint string
}

// NewIdentity generates a self-signed certificate.
func NewIdentity() (*Identity, error) {
	certificate, err := selfsign.GenerateSelfSigned()
	if err != nil {
		return nil, fmt.Errorf("certificate for DTLS: %w", err)
	}
	digest := fmt.Sprintf("% X", sha256.Sum256(certificate.Certificate[0]))
	return &Identity{certificate, strings.ReplaceAll(digest, " ", ":")}, nil
}

// Run completes the DTLS handshake, then serves the stream until either side closes.
func (v *Viewer) Run(send func(b []byte, out *datagram.Sender)) error {
	v.send = send
	packets := &packetConn{viewer: v, closed: make(chan struct{})}
	conn, err := dtls.ServerWithOptions(packets, placeholderAddr,
		dtls.WithCertificates(v.identity.certificate),
		dtls.WithClientAuth(dtls.RequireAnyClientCert),
		dtls.WithVerifyPeerCertificate(v.verify),
		dtls.WithSRTPProtectionProfiles(dtls.SRTP_AEAD_AES_128_GCM, dtls.SRTP_AEAD_AES_256_GCM, dtls.SRTP_AES128_CM_HMAC_SHA1_80),
		dtls.WithFlightInterval(flightInterval),
	)
	if err != nil {
		return fmt.Errorf("DTLS: %w", err)
	}
	defer conn.Close() //nolint:errcheck // close_notify is best effort
	ctx, cancel := context.WithTimeout(v.ctx, handshakeTimeout)
	defer cancel()
	// pion cancels a read by a deadline, which packets does not have.
	stop := context.AfterFunc(ctx, func() { _ = packets.Close() })
	err = conn.HandshakeContext(ctx)
	stop()
	if err != nil {
		return fmt.Errorf("DTLS handshake: %w", err)
	}
	err = v.startSRTP(conn)
	if err != nil {
		return fmt.Errorf("derive SRTP keys: %w", err)
	}
	v.stream.join(v)
	defer v.stream.leave(v)
	defer context.AfterFunc(v.ctx, func() { _ = conn.Close() })()
	_, _ = conn.Read(make([]byte, 1)) // no data is expected: wait for the close
	if cause := context.Cause(v.ctx); !errors.Is(cause, context.Canceled) {
		return cause
	}
	return nil
}

// verify checks the client's certificate against its offer (RFC 8827 section 6.5).
func (v *Viewer) verify(certificates [][]byte, _ [][]*x509.Certificate) (err error) {
	defer panics.Recover(func(reason error) { err = reason }) // pion calls it on a goroutine of its own
	if len(certificates) == 0 {
		return errFingerprint
	}
	certificate, err := x509.ParseCertificate(certificates[0])
	if err != nil {
		return err
	}
	name, want, _ := strings.Cut(v.fingerprint, " ")
	hash, err := fingerprint.HashFromString(name)
	if err != nil {
		return err
	}
	if got, err := fingerprint.Fingerprint(certificate, hash); err != nil || !strings.EqualFold(got, want) {
		return errFingerprint
	}
	return nil
}

// startSRTP derives the SRTP keys from the handshake (RFC 5764).
func (v *Viewer) startSRTP(conn *dtls.Conn) error {
	state, ok := conn.ConnectionState()
	profile, agreed := conn.SelectedSRTPProtectionProfile()
	if !ok || !agreed {
		return errors.New("no protection profile negotiated")
	}
	config := srtp.Config{Profile: srtp.ProtectionProfile(profile)}
	if err := config.ExtractSessionKeysFromDTLS(&state, false); err != nil {
		return err
	}
	in, err := srtp.CreateContext(config.Keys.RemoteMasterKey, config.Keys.RemoteMasterSalt, config.Profile)
	if err != nil {
		return err
	}
	out, err := srtp.CreateContext(config.Keys.LocalMasterKey, config.Keys.LocalMasterSalt, config.Profile)
	if err != nil {
		return err
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.in = in
	v.out = out
	return nil
}

// packetConn adapts a viewer's DTLS datagrams to net.PacketConn.
type packetConn struct {
	viewer *Viewer
	closed chan struct{}
	once   sync.Once
}

// placeholderAddr stands in for the client's address, which only the relay knows.
var placeholderAddr = &net.UDPAddr{IP: net.IPv4zero, Port: 1} //nolint:gochecknoglobals // a constant

func (w *packetConn) ReadFrom(b []byte) (int, net.Addr, error) {
	select {
	case p := <-w.viewer.handshake:
		return copy(b, p), placeholderAddr, nil
	case <-w.closed:
		return 0, nil, net.ErrClosed
	}
}

func (w *packetConn) WriteTo(b []byte, _ net.Addr) (int, error) {
	w.viewer.send(b, nil)
	return len(b), nil
}

func (w *packetConn) Close() error {
	w.once.Do(func() { close(w.closed) })
	return nil
}

func (*packetConn) LocalAddr() net.Addr              { return placeholderAddr }
func (*packetConn) SetDeadline(time.Time) error      { return nil }
func (*packetConn) SetReadDeadline(time.Time) error  { return nil }
func (*packetConn) SetWriteDeadline(time.Time) error { return nil }
