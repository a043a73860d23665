package port

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"uuid"

	"srsx/cluster/transport/keyring"
)

// handshake is the state of a connection before it is authenticated. One goroutine uses it.
type handshake struct {
	port     *Port
	role     string
	conn     *Conn // filled in as the handshake proceeds
	prelude  prelude
	keys     []keyring.Derived // primary first; one zero value if no key is set
	optional authMode          // what a dialer may use or omit, while encryption is turned on
	want     uuid.UUID         // the node that was dialed; zero for any
	self     hello
	peer     hello
	tls      tls.ConnectionState // zero without authentication
	channel  []byte              // keying material of tls, which binds the proofs to this connection
	proved   bool                // the dialer has sent its last message
}

func (p *Port) newHandshake(tcp net.Conn, role string, kind Kind) *handshake {
	h := &handshake{
		port:    p,
		role:    role,
		conn:    &Conn{Conn: tcp, tcp: tcp, port: p},
		prelude: prelude{kind: kind, version: protocolVersion},
		keys:    []keyring.Derived{{}},
		self:    p.self,
	}
	if p.config.Certs != nil {
		h.prelude.auth |= authCert
	}
	if keys := p.config.Keys.Derive(keyLabel); len(keys) > 0 {
		sendsPlain, acceptsPlain := p.config.Keys.Plain()
		h.keys = keys
		if !sendsPlain {
			h.prelude.auth |= authKey
		}
		if acceptsPlain {
			h.optional = authKey
		}
	}
	_, _ = rand.Read(h.self.nonce[:]) // never fails
	p.mu.Lock()
	defer p.mu.Unlock()
	h.self.cluster = p.cluster
	return h
}

// run executes one side's steps and closes the connection if ctx ends first. It sends the reason
// for a local refusal, unless the peer already expects Raft or RPC.
func (h *handshake) run(ctx context.Context, steps func(context.Context) error) error {
	stop := context.AfterFunc(ctx, func() { _ = h.conn.tcp.Close() })
	err := steps(ctx)
	r, refused := errors.AsType[*refusal](err)
	if refused && !r.remote && !h.proved {
		code, text := r.message()
		_ = writeMessage(h.conn, code, text) // best effort
	}
	if !stop() && !refused {
		return context.Cause(ctx) // err says only that the connection was closed
	}
	return err
}

// dial is the dialer's side.
func (h *handshake) dial(ctx context.Context) error {
	if _, err := h.conn.Write(h.prelude.encode()); err != nil {
		return err
	}
	if _, err := readMessage(h.conn); err != nil { // the verdict
		return err
	}
	if err := h.startTLS(ctx, tls.Client); err != nil {
		return err
	}
	if err := writeMessage(h.conn, codeOK, h.self.encode()); err != nil {
		return err
	}
	if err := h.readHello(ctx); err != nil {
		return err
	}
	return h.proveFirst()
}

// accept is the acceptor's side.
func (h *handshake) accept(ctx context.Context) error {
	if err := h.readPrelude(); err != nil {
		return err
	}
	if err := writeMessage(h.conn, codeOK, nil); err != nil {
		return err
	}
	if err := h.startTLS(ctx, tls.Server); err != nil {
		return err
	}
	if err := h.readHello(ctx); err != nil {
		return err
	}
	if err := writeMessage(h.conn, codeOK, h.self.encode()); err != nil {
		return err
	}
	return h.proveSecond()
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
	h.prelude = got
	switch {
	case got.version != protocolVersion:
		return refuse(ErrIncompatible, "version %d was offered, node %q speaks %d", got.version, h.self.nodeName, protocolVersion)
	case got.auth|h.optional != wanted|h.optional:
		return refuse(ErrUntrusted, "node %q wants %v, and was offered %v", h.self.nodeName, wanted, got.auth)
	case !h.port.serves(got.kind):
		return refuse(ErrUnserved, "kind %d at node %q", got.kind, h.self.nodeName)
	}
	return nil
}

// readHello reads the peer's hello and checks its host, cluster, node id and certificate.
func (h *handshake) readHello(ctx context.Context) error {
	body, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	h.peer, err = parseHello(body)
	if err != nil {
		return err
	}

	if !h.admitsHost(ctx) { // first, because the other refusals tell this cluster's id
		return refuse(ErrUnknownHost, "%v", addrOf(h.conn.tcp))
	}

	self := h.self
	peer := h.peer
	switch {
	case peer.clusterName != self.clusterName:
		return refuse(ErrOtherCluster, "node %q is of cluster %q, node %q of %q",
			self.nodeName, self.clusterName, peer.nodeName, peer.clusterName)
	case peer.cluster != uuid.Nil() && self.cluster != uuid.Nil() && peer.cluster != self.cluster:
		return refuse(ErrOtherCluster, "both are called %q, but node %q is of cluster %v and node %q of %v",
			self.clusterName, self.nodeName, self.cluster, peer.nodeName, peer.cluster)
	case peer.node == self.node:
		return refuse(ErrWrongNode, "node id %v is on both sides: a peer dialed itself, or runs on a copy of another's data directory", self.node)
	case h.want != uuid.Nil() && peer.node != h.want:
		return refuse(ErrWrongNode, "node %v was dialed, node %v (%q) answers", h.want, peer.node, peer.nodeName)
	}
	return h.checkCertificate()
}

// admitsHost asks Config.Admits, if the address is all that speaks for a caller.
func (h *handshake) admitsHost(ctx context.Context) bool {
	admits := h.port.config.Admits
	isPlainCaller := h.role == roleAcceptor && h.prelude.auth == 0
	if !isPlainCaller || admits == nil {
		return true
	}

	var member string
	if h.self.cluster != uuid.Nil() && h.peer.cluster == h.self.cluster {
		member = h.peer.node.String()
	}

	return admits(ctx, addrOf(h.conn.tcp), member)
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
	keyLabel      = "srsx cluster port" // for HKDF
	proofLabel    = "srsx cluster port proof 1"
	exporterLabel = "EXPORTER-srsx-cluster-port"
	roleDialer    = "dialer"
	roleAcceptor  = "acceptor"
)

// proveFirst sends the dialer's proof, made with its primary key, and checks the reply.
func (h *handshake) proveFirst() error {
	key := h.keys[0]
	err := writeMessage(h.conn, codeOK, h.proof(roleDialer, key))
	if err != nil {
		return err
	}
	h.proved = true
	answer, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	expected := h.proof(roleAcceptor, key)
	if !hmac.Equal(answer, expected) {
		return refuse(ErrUntrusted, "node %q did not prove that it has key %s", h.peer.nodeName, key.From)
	}
	h.conn.key = key.From
	return nil
}

// proveSecond accepts any key of the ring and replies with the same one, so that keys can be
// rotated one peer at a time.
func (h *handshake) proveSecond() error {
	offered, err := readMessage(h.conn)
	if err != nil {
		return err
	}
	key, err := h.keyOf(offered)
	if err != nil {
		return err
	}
	h.conn.key = key.From
	err = h.port.admit(h)
	if err != nil {
		return err
	}
	return writeMessage(h.conn, codeOK, h.proof(roleAcceptor, key))
}

// keyOf finds the key that produced the dialer's proof.
func (h *handshake) keyOf(offered []byte) (keyring.Derived, error) {
	for _, key := range h.keys {
		expected := h.proof(roleDialer, key)
		if hmac.Equal(offered, expected) {
			return key, nil
		}
	}
	return keyring.Derived{}, refuse(ErrUntrusted, "node %q does not have the key of node %q", h.self.nodeName, h.peer.nodeName)
}

// proof computes a role's proof. It is empty if no cluster key is set.
func (h *handshake) proof(role string, key keyring.Derived) []byte {
	if h.prelude.auth&authKey == 0 {
		return nil
	}

	dialer := h.self
	acceptor := h.peer
	if h.role == roleAcceptor {
		dialer = h.peer
		acceptor = h.self
	}
	mac := hmac.New(sha256.New, key.Secret)
	for _, part := range [][]byte{
		[]byte(proofLabel), []byte(role), h.channel, h.prelude.encode(), dialer.encode(), acceptor.encode(),
	} {
		// Length prefixes make the transcript unambiguous.
		_ = binary.Write(mac, binary.BigEndian, uint32(len(part)))
		_, _ = mac.Write(part) // never fails
	}
	return mac.Sum(nil)
}
