package port

import (
	"context"
	"net"
	"time"
	"uuid"

	"srsx/cluster/transport/keyring"
)

// Peer is the identity that the other side claims. A cluster key proves only that it holds the key.
// A certificate proves the name. Without either, nothing is verified.
type Peer struct {
	ID   string // node id, a UUID
	Name string
	Addr string // host:port of the connection
}

// Conn is a connection after the handshake. It uses TLS if a key or certificates are set.
type Conn struct {
	net.Conn // TLS, or TCP
	port     *Port
	tcp      net.Conn
	kind     Kind
	peer     Peer
	cluster  uuid.UUID                    // the peer's; zero for a newcomer
	key      keyring.Fingerprint          // the key that authenticated it
	serve    func(context.Context, *Conn) // nil when dialed
}

// Peer returns the other side's identity.
func (c *Conn) Peer() Peer { return c.peer }

// Close never blocks. It skips TLS's close_notify, which would wait for a peer that does not read.
// The protocols on top have their own framing.
func (c *Conn) Close() error {
	c.port.mu.Lock()
	delete(c.port.conns, c)
	c.port.mu.Unlock()
	return c.tcp.Close()
}

// keepAlive detects a vanished host on an idle connection.
func keepAlive() net.KeepAliveConfig {
	return net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: 2 * time.Second, Count: 3}
}
