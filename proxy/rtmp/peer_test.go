package rtmp_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/rtmp"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const testTimeout = proxytest.Timeout

// peer is a server in front of origins.
type peer struct {
	*routertest.Fixture
	addr   string
	origin *origintest.Origin // set by start only
}

// start runs a peer in front of one scripted origin.
func start(t *testing.T, script origintest.Script, change func(*rtmp.Config)) *peer {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{Script: script})
	p := startPeer(t, change, routertest.StaticOrigin("o", origin.RTMP(), ""))
	p.origin = origin
	return p
}

// startPeer runs a peer in front of origins, with timeouts long enough for a busy machine.
func startPeer(t *testing.T, change func(*rtmp.Config), origins ...lb.Origin) *peer {
	t.Helper()
	return startPeerWithTimeout(t, testTimeout, change, origins...)
}

// startPeerWithTimeout is startPeer with a place timeout.
func startPeerWithTimeout(t *testing.T, place time.Duration, change func(*rtmp.Config), origins ...lb.Origin) *peer {
	t.Helper()
	p := &peer{Fixture: routertest.New(t, routing.Config{PlaceTimeout: place}, origins...)}
	config := rtmp.Config{
		Opener: p.Router, Log: p.Logger, NodeID: "n1", StepTimeout: testTimeout, WriteTimeout: testTimeout,
		Registered: func(addr string) (lb.Origin, bool) {
			for _, o := range origins {
				if o.Endpoints.RTMP[0] == addr {
					return o, true
				}
			}
			return lb.Origin{}, false
		},
	}
	if change != nil {
		change(&config)
	}
	p.addr = p.Serve(t, listen.Config{Name: "rtmp"}, rtmp.NewServer(config).Serve)
	return p
}

func shortWriteTimeout(c *rtmp.Config) { c.WriteTimeout = time.Second }

// dial connects a client written on another implementation.
func (p *peer) dial(t *testing.T) *mediatest.Client {
	t.Helper()
	c, err := mediatest.Dial(context.Background(), mediatest.Target{Addr: p.addr, TCURL: "rtmp://" + p.addr + "/live"})
	if err != nil {
		t.Fatalf("dial: %v", err)
	}
	t.Cleanup(c.Close)
	return c
}

// publish publishes a pattern until the test ends.
func (p *peer) publish(t *testing.T, name string) (stop func()) {
	t.Helper()
	c := p.dial(t)
	if err := c.Publish(name); err != nil {
		t.Fatalf("publish %s: %v", name, err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var sending sync.WaitGroup
	sending.Go(func() { _ = c.Send(ctx, mediatest.NewPattern(name)) })
	stop = func() { cancel(); sending.Wait() }
	t.Cleanup(stop)
	return stop
}

func (p *peer) awaitNoSessions(t *testing.T) {
	t.Helper()
	waittest.Eventually(t, "sessions ended", func() bool { return p.Sessions() == 0 })
}

// dialTCP connects and leaves the handshake to the caller.
func (p *peer) dialTCP(t *testing.T) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(testTimeout))
	return conn
}

// dialWire connects and does the handshake with package wire.
func (p *peer) dialWire(t *testing.T) *rtmpwire.Conn {
	t.Helper()
	conn := p.dialTCP(t)
	if err := rtmpwire.Connect(conn); err != nil {
		t.Fatalf("handshake: %v", err)
	}
	return rtmpwire.NewConn(conn, testTimeout)
}

// send sends commands on chunk stream 3.
func send(t *testing.T, c *rtmpwire.Conn, commands ...rtmpwire.Command) {
	t.Helper()
	for _, command := range commands {
		if err := c.Send(command.Message(rtmpwire.CSIDCommand)); err != nil {
			t.Fatalf("send %s: %v", command.Name, err)
		}
	}
}

// receive skips ahead to the next command with the given name.
func receive(t *testing.T, c *rtmpwire.Conn, name string) rtmpwire.Command {
	t.Helper()
	for {
		m, err := c.ReadMessage()
		if err != nil {
			t.Fatalf("await %s: %v", name, err)
		}
		if rtmpwire.CommandName(m) == name {
			command, err := rtmpwire.ParseCommand(m)
			if err != nil {
				t.Fatalf("read %s: %v", name, err)
			}
			return command
		}
	}
}

// receiveStatus returns the code of the next status.
func receiveStatus(t *testing.T, c *rtmpwire.Conn) string {
	t.Helper()
	return receive(t, c, "onStatus").Info(0).Text("code")
}

func connectCommand(more ...rtmpwire.Property) rtmpwire.Command {
	return rtmpwire.Command{Name: "connect", Transaction: 1, Object: rtmpwire.Object{Props: append([]rtmpwire.Property{
		{Name: "app", Value: "live"}, {Name: "tcUrl", Value: "rtmp://h/live"},
	}, more...)}}
}

func command(name string, transaction float64, stream uint32, args ...any) rtmpwire.Command {
	return rtmpwire.Command{Name: name, Transaction: transaction, StreamID: stream, Args: args}
}

func isTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout()
}

// runWithoutLeaks runs subtests all at once, since most only wait for a timeout. It then checks
// that they left nothing behind. Their servers must already be running.
func runWithoutLeaks(t *testing.T, tests map[string]func(*testing.T)) {
	t.Helper()
	baseline := proxytest.Measure(t)
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
	baseline.Require(t)
	runtime.KeepAlive(tests) // freeing their input would hide a leak
}

// oneClient is a listener that closes after its first connection.
type oneClient struct {
	net.Listener

	conn net.Conn
}

func (l *oneClient) Accept() (conn net.Conn, err error) {
	conn = l.conn
	l.conn = nil
	if conn == nil {
		return nil, net.ErrClosed
	}
	return conn, nil
}

// serveInMemory connects to a server without origins. It works with the clock of synctest.
func serveInMemory(t *testing.T, change func(*rtmp.Config)) net.Conn {
	t.Helper()
	var config rtmp.Config
	change(&config)
	client, server := net.Pipe()
	go func() { _ = rtmp.NewServer(config).Serve(t.Context(), &oneClient{conn: server}) }()
	_ = client.SetDeadline(time.Now().Add(testTimeout))
	return client
}
