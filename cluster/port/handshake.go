package port

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"

	"github.com/google/uuid"

	"srsx/cluster/keyring"
)

// handshake is the state of a connection before it is authenticated. One goroutine uses it.
type handshake struct {
	creds   credentials
	serves  func(Kind) bool
	role    string
	conn    net.Conn // TCP, then TLS
	prelude prelude
	keys    []keyring.Derived // primary first; one zero value if no key is set
	want    uuid.UUID         // the node that was dialed; zero for any
	self    hello
	peer    hello
	tls     *tls.ConnectionState // nil without authentication
	shared  keyring.Fingerprint  // the key that both have
	telling bool                 // the other side waits for a message, so a refusal reaches it
}

// dial is the dialer's side.
func (h *handshake) dial(ctx context.Context) error {
	if _, err := h.conn.Write(h.prelude.encode()); err != nil {
		return err
	}
	if _, err := readMessage(h.conn); err != nil { // the verdict
		return err
	}
	if h.prelude.auth != 0 {
		if err := h.secure(ctx, tls.Client(h.conn, h.creds.clientTLS())); err != nil {
			return err
		}
	}
	if err := writeMessage(h.conn, codeOK, h.self.encode()); err != nil {
		return err
	}
	if err := h.readHello(); err != nil {
		return err
	}
	return h.proveFirst()
}

// accept is the acceptor's side. An error from admit refuses the peer.
func (h *handshake) accept(ctx context.Context, admit func() error) error {
	if err := h.readPrelude(); err != nil {
		return err
	}
	if err := writeMessage(h.conn, codeOK, nil); err != nil {
		return err
	}
	h.telling = false
	if h.prelude.auth != 0 {
		if err := h.secure(ctx, tls.Server(h.conn, h.creds.serverTLS())); err != nil {
			return err
		}
	}
	if err := h.readHello(); err != nil {
		return err
	}
	if err := writeMessage(h.conn, codeOK, h.self.encode()); err != nil {
		return err
	}
	return h.proveSecond(admit)
}

func (h *handshake) readPrelude() error {
	b := make([]byte, preludeSize)
	if _, err := io.ReadFull(h.conn, b); err != nil {
		return errors.Join(errNotHandshake, err)
	}
	got, err := parsePrelude(b)
	if err != nil {
		return err
	}
	wanted := h.prelude.auth
	h.prelude, h.telling = got, true
	switch {
	case got.version != protocolVersion:
		return refuse(ErrIncompatible, "version %d was offered, node %q speaks %d", got.version, h.self.nodeName, protocolVersion)
	case got.auth != wanted:
		return refuse(ErrUntrusted, "node %q wants %v, and was offered %v", h.self.nodeName, wanted, got.auth)
	case !h.serves(got.kind):
		return refuse(ErrUnserved, "kind %d at node %q", got.kind, h.self.nodeName)
	}
	return nil
}

func (h *handshake) secure(ctx context.Context, conn *tls.Conn) error {
	if err := conn.HandshakeContext(ctx); err != nil {
		return fmt.Errorf("TLS: %w", err)
	}
	state := conn.ConnectionState()
	h.conn, h.tls = conn, &state
	return nil
}

// readHello reads the peer's hello and checks its cluster, node id and certificate.
func (h *handshake) readHello() error {
	h.telling = false
	body, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	if h.peer, err = parseHello(body); err != nil {
		return err
	}
	h.telling = true
	self, peer := h.self, h.peer
	switch {
	case peer.clusterName != self.clusterName:
		return refuse(ErrOtherCluster, "node %q is of cluster %q, node %q of %q",
			self.nodeName, self.clusterName, peer.nodeName, peer.clusterName)
	case peer.cluster != uuid.Nil && self.cluster != uuid.Nil && peer.cluster != self.cluster:
		return refuse(ErrOtherCluster, "both are called %q, but node %q is of cluster %v and node %q of %v",
			self.clusterName, self.nodeName, self.cluster, peer.nodeName, peer.cluster)
	case peer.node == self.node:
		return refuse(ErrWrongNode, "node id %v is on both sides: a peer dialed itself, or runs on a copy of another's data directory", self.node)
	case h.want != uuid.Nil && peer.node != h.want:
		return refuse(ErrWrongNode, "node %v was dialed, node %v (%q) answers", h.want, peer.node, peer.nodeName)
	}
	return h.checkCertificate()
}

// A proof is an HMAC-SHA256 over the handshake transcript, keyed by a subkey of the cluster key. It
// resists these attacks:
//
// Replay: the transcript contains a fresh 32-byte nonce from each side.
//
// Reflection: the two roles' proofs differ, and a peer with our own node id is refused.
//
// Relay: a man in the middle needs two TLS connections. The transcript contains keying material
// exported from the connection (RFC 5705, RFC 9266), so a proof is valid on only one.
//
// Downgrade: the transcript contains the cleartext prelude.
//
// The dialer proves first, so an unauthenticated client gets no proof to attack offline.
const (
	proofLabel    = "srsx cluster port proof 1"
	exporterLabel = "EXPORTER-srsx-cluster-port"
	roleDialer    = "dialer"
	roleAcceptor  = "acceptor"
)

// proveFirst sends the dialer's proof, made with its primary key, and checks the reply.
func (h *handshake) proveFirst() error {
	key := h.keys[0]
	proof, err := h.proof(roleDialer, key)
	if err != nil {
		return err
	}
	if err = writeMessage(h.conn, codeOK, proof); err != nil {
		return err
	}
	h.telling = false // what follows the acceptor's proof is raft or RPC
	answer, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	expected, err := h.proof(roleAcceptor, key)
	if err != nil {
		return err
	}
	if !hmac.Equal(answer, expected) {
		return refuse(ErrUntrusted, "node %q did not prove that it has key %s", h.peer.nodeName, key.From)
	}
	h.shared = key.From
	return nil
}

// proveSecond accepts any key of the ring and replies with the same one, so that keys can be
// rotated one peer at a time.
func (h *handshake) proveSecond(admit func() error) error {
	h.telling = false
	offered, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	h.telling = true
	key, err := h.keyOf(offered)
	if err != nil {
		return err
	}
	h.shared = key.From
	if err = admit(); err != nil {
		return err
	}
	proof, err := h.proof(roleAcceptor, key)
	if err != nil {
		return err
	}
	h.telling = false
	return writeMessage(h.conn, codeOK, proof)
}

// keyOf finds the key that produced the dialer's proof.
func (h *handshake) keyOf(offered []byte) (keyring.Derived, error) {
	for _, key := range h.keys {
		expected, err := h.proof(roleDialer, key)
		if err != nil {
			return keyring.Derived{}, err
		}
		if hmac.Equal(offered, expected) {
			return key, nil
		}
	}
	return keyring.Derived{}, refuse(ErrUntrusted, "node %q does not have the key of node %q", h.self.nodeName, h.peer.nodeName)
}

// proof computes a role's proof. It is empty if no cluster key is set.
func (h *handshake) proof(role string, key keyring.Derived) ([]byte, error) {
	if h.prelude.auth&authKey == 0 {
		return nil, nil
	}
	channel, err := h.tls.ExportKeyingMaterial(exporterLabel, nil, sha256.Size)
	if err != nil {
		return nil, fmt.Errorf("TLS: %w", err)
	}
	dialer, acceptor := h.self, h.peer
	if h.role == roleAcceptor {
		dialer, acceptor = h.peer, h.self
	}
	mac := hmac.New(sha256.New, key.Secret)
	for _, part := range [][]byte{
		[]byte(proofLabel), []byte(role), channel, h.prelude.encode(), dialer.encode(), acceptor.encode(),
	} {
		// Length prefixes make the transcript unambiguous.
		_ = binary.Write(mac, binary.BigEndian, uint32(len(part)))
		_, _ = mac.Write(part) // never fails
	}
	return mac.Sum(nil), nil
}
