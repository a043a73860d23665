// Package port multiplexes Raft, RPC and liveness connections over one TCP port. A handshake first
// checks the protocol version, the cluster, and the cluster key or certificates.
package port

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"sync"
	"time"
	"uuid"

	"srsx/cluster/internal/throttle"
	"srsx/cluster/transport/keyring"
	"srsx/lb/jobs"
)

// Kind is the first byte of a connection and selects its service.
type Kind byte

// Connection kinds. Other values are reserved and refused.
const (
	KindRaft     Kind = 1
	KindRPC      Kind = 2
	KindLiveness Kind = 3 // carries no data; closes when the peer's process exits
)

// Limits bound inbound connections. Zero values select the defaults.
type Limits struct {
	Conns             int // accepted and open; default 4096
	ConnsPerAddr      int // of these from one address; default 512
	Handshakes        int // in progress; default 256
	HandshakesPerAddr int // of these from one address; default 64
}

// Config configures a [Port]. NodeID, NodeName and ClusterName are required.
type Config struct {
	NodeID      string // UUID, see node.DataDir
	NodeName    string
	ClusterName string
	ClusterID   string // UUID; empty until this peer is a member

	Keys  *keyring.Ring // nil or empty: no key
	Certs *Certificates // nil: no certificates

	// Admits judges a caller that has neither a key nor a certificate. member is its node id if it knows this
	// cluster's id, and otherwise empty. nil admits all.
	Admits func(ctx context.Context, host netip.Addr, member string) bool

	// CheckNode refuses an authenticated peer in both directions, with [ErrIncompatible]. It must not call the port.
	// nil admits all.
	CheckNode func(nodeID string) error

	// Resolve returns the host:port of a node's cluster port, or "" if unknown. Optional.
	Resolve func(nodeID string) string

	HandshakeTimeout time.Duration // includes connecting; default 5 s
	ProbeTimeout     time.Duration // to confirm that a process has died; default 1 s
	Limits           Limits
	Log              *slog.Logger // default: none
}

func (c Config) withDefaults() Config {
	c.Limits.Conns = cmp.Or(c.Limits.Conns, 4096)
	c.Limits.ConnsPerAddr = cmp.Or(c.Limits.ConnsPerAddr, 512)
	c.Limits.Handshakes = cmp.Or(c.Limits.Handshakes, 256)
	c.Limits.HandshakesPerAddr = cmp.Or(c.Limits.HandshakesPerAddr, 64)
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 5*time.Second)
	c.ProbeTimeout = cmp.Or(c.ProbeTimeout, confirmTimeout)
	if c.Resolve == nil {
		c.Resolve = func(string) string { return "" }
	}
	if c.CheckNode == nil {
		c.CheckNode = func(string) error { return nil }
	}
	c.Keys = cmp.Or(c.Keys, &keyring.Ring{})
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// Port accepts and dials connections between peers. It is safe for concurrent use.
type Port struct {
	config     Config
	self       hello           // without cluster UUID and nonce
	throwaway  tls.Certificate // for TLS when only the key authenticates
	listener   net.Listener
	pending    pendingConns
	refusalLog *throttle.Throttle // a refused peer retries many times a second
	done       chan struct{}      // closed by Close

	mu       sync.Mutex
	cluster  uuid.UUID // guarded by mu, as all below; zero for a newcomer
	services map[Kind]func(context.Context, *Conn)
	conns    map[*Conn]struct{}
	caller   hello // see Caller
	called   time.Time
	fenced   bool // no raft, in or out
	closed   bool // as done
}

// Listen opens the port at addr. Register services with Handle and Raft, then call Serve.
func Listen(ctx context.Context, addr string, config Config) (*Port, error) {
	p, err := newPort(config)
	if err != nil {
		return nil, err
	}
	p.config.Keys.OnRemove(func(key keyring.Fingerprint) {
		p.closeWhere(func(c *Conn) bool { return c.key == key })
	})
	p.Handle(KindLiveness, serveLiveness)
	p.listener, err = (&net.ListenConfig{KeepAliveConfig: keepAlive()}).Listen(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("listen cluster %s: %w", addr, bareError(err))
	}
	return p, nil
}

// newPort returns a port that can only dial.
func newPort(config Config) (*Port, error) {
	config = config.withDefaults()
	p := &Port{
		config:     config,
		refusalLog: throttle.New(time.Minute),
		done:       make(chan struct{}),
		services:   make(map[Kind]func(context.Context, *Conn)),
		conns:      make(map[*Conn]struct{}),
	}
	if err := p.setIdentity(config); err != nil {
		return nil, err
	}
	var err error
	p.throwaway, err = throwawayCertificate()
	if err != nil {
		return nil, fmt.Errorf("certificate of the cluster port: %w", err)
	}
	return p, nil
}

func (p *Port) setIdentity(config Config) error {
	var err error
	p.self.node, err = uuid.Parse(config.NodeID)
	if err != nil || p.self.node == uuid.Nil() {
		return fmt.Errorf("node id %q is not a UUID", config.NodeID)
	}
	err = checkName(config.NodeName)
	if err != nil {
		return fmt.Errorf("name of this node: %w", err)
	}
	err = checkName(config.ClusterName)
	if err != nil {
		return fmt.Errorf("name of the cluster: %w", err)
	}
	p.self.nodeName = config.NodeName
	p.self.clusterName = config.ClusterName
	if config.ClusterID == "" {
		return nil
	}
	return p.SetClusterID(config.ClusterID)
}

// bareError strips the prefix "listen tcp ...: bind:".
func bareError(err error) error {
	if opErr, ok := errors.AsType[*net.OpError](err); ok {
		err = opErr.Err
	}
	if callErr, ok := errors.AsType[*os.SyscallError](err); ok {
		err = callErr.Err
	}
	return err
}

// Addr returns the address that the port listens on.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// NodeID returns the UUID of this peer.
func (p *Port) NodeID() string { return p.self.node.String() }

// SetClusterID sets this peer's cluster and closes connections that did not name it. Two connected
// newcomers may have joined different clusters, which Raft would then merge.
func (p *Port) SetClusterID(id string) error {
	cluster, err := uuid.Parse(id)
	if err != nil || cluster == uuid.Nil() {
		return fmt.Errorf("cluster id %q is not a UUID", id)
	}
	p.mu.Lock()
	changed := p.cluster != cluster
	p.cluster = cluster
	p.mu.Unlock()
	if changed {
		p.closeWhere(func(c *Conn) bool { return c.cluster != cluster })
	}
	return nil
}

// Caller returns the name and cluster of a member that recently dialed this address and expected
// another node. This peer has then taken the address of a member. The claim is not authenticated.
func (p *Port) Caller() (name, cluster string, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.caller.nodeName, p.caller.cluster.String(), time.Since(p.called) < callerTTL
}

func (p *Port) noteCaller(h hello) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.caller = h
	p.called = time.Now()
}

// Handle registers serve for a kind; nil removes it. serve runs in its own goroutine, owns the
// connection and must return when ctx ends. Kinds without a service are refused.
func (p *Port) Handle(kind Kind, serve func(context.Context, *Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.services[kind] = serve
}

func (p *Port) serves(kind Kind) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.services[kind] != nil
}

// Serve accepts connections until ctx ends or Close is called; then it closes
// them all, waits for their services and returns nil.
func (p *Port) Serve(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	var handlers sync.WaitGroup
	defer handlers.Wait()
	defer func() { _ = p.Close() }()
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = p.Close() })()
	if p.config.Certs != nil {
		handlers.Go(func() { (&certMonitor{port: p}).run(ctx) })
	}

	backoff := jobs.Backoff{Min: 5 * time.Millisecond, Max: maxAcceptPause}
	for {
		conn, err := p.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if err != nil {
			pause := backoff.Next()
			p.config.Log.WarnContext(ctx, "accept failed", "listener", "cluster", "err", err, "pause", pause,
				"next", "raise the limit of open files, and restart the peer")
			jobs.Sleep(ctx, pause)
			continue
		}

		backoff.Reset()
		tcp := conn.(*net.TCPConn) //nolint:errcheck // from a TCP listener
		p.pending.add(tcp, p.config.Limits)
		handlers.Go(func() { p.serveConn(ctx, tcp) })
	}
}
