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
	"srsx/proxy/listen"
	"srsx/proxy/routing"
	"srsx/proxy/rtmp"
	"srsx/proxy/rtmp/wire"
	"srsx/test/mediatest"
	"srsx/test/origintest"
	"srsx/test/proxytest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

const patience = proxytest.Timeout

// peer is a server in front of origins.
type peer struct {
	*proxytest.Fixture
	addr   string
	origin *origintest.Origin // of start only
}

// start runs a peer in front of one scripted origin.
func start(t *testing.T, script origintest.Script, change func(*rtmp.Config)) *peer {
	t.Helper()
	origin := origintest.Start(t, origintest.Config{Script: script})
	p := before(t, change, proxytest.StaticOrigin("o", origin.RTMP(), ""))
	p.origin = origin
	return p
}

// before runs a peer in front of origins. It ends nobody by a deadline unless change says so:
// on a busy machine good clients and origins take their time too.
func before(t *testing.T, change func(*rtmp.Config), origins ...lb.Origin) *peer {
	t.Helper()
	return within(t, patience, change, origins...)
}

// within is before with a time for placing and dialing.
func within(t *testing.T, place time.Duration, change func(*rtmp.Config), origins ...lb.Origin) *peer {
	t.Helper()
	p := &peer{Fixture: proxytest.New(t, routing.Config{PlaceTimeout: place}, origins...)}
	config := rtmp.Config{
		Opener: p.Router, Log: p.Logger, NodeID: "n1", StepTimeout: patience, WriteTimeout: patience,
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

// cutting shortens what the tests of those who do not read wait for.
func cutting(c *rtmp.Config) { c.WriteTimeout = time.Second }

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
	proxytest.Eventually(t, "sessions ended", func() bool { return p.Sessions() == 0 })
}

// raw connects and leaves the handshake to the caller.
func (p *peer) raw(t *testing.T) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", p.addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(patience))
	return conn
}

// talk connects a client that says what it is told, in the product's own wire.
func (p *peer) talk(t *testing.T) *wire.Conn {
	t.Helper()
	conn := p.raw(t)
	if err := wire.Connect(conn); err != nil {
		t.Fatalf("handshake: %v", err)
	}
	return wire.NewConn(conn, patience)
}

// say sends commands on chunk stream 3.
func say(t *testing.T, c *wire.Conn, commands ...wire.Command) {
	t.Helper()
	for _, command := range commands {
		if err := c.Send(command.Message(wire.CSIDCommand)); err != nil {
			t.Fatalf("say %s: %v", command.Name, err)
		}
	}
}

// hear returns the next command of a name, with whatever comes before it
// passed over.
func hear(t *testing.T, c *wire.Conn, name string) wire.Command {
	t.Helper()
	for {
		m, err := c.ReadMessage()
		if err != nil {
			t.Fatalf("await %s: %v", name, err)
		}
		if wire.CommandName(m) == name {
			command, err := wire.ParseCommand(m)
			if err != nil {
				t.Fatalf("read %s: %v", name, err)
			}
			return command
		}
	}
}

// hearStatus returns the code of the next status.
func hearStatus(t *testing.T, c *wire.Conn) string {
	t.Helper()
	return hear(t, c, "onStatus").Info(0).Text("code")
}

func connectCommand(more ...wire.Property) wire.Command {
	return wire.Command{Name: "connect", Transaction: 1, Object: wire.Object{Props: append([]wire.Property{
		{Name: "app", Value: "live"}, {Name: "tcUrl", Value: "rtmp://h/live"},
	}, more...)}}
}

func command(name string, transaction float64, stream uint32, args ...any) wire.Command {
	return wire.Command{Name: name, Transaction: transaction, StreamID: stream, Args: args}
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
	if conn, l.conn = l.conn, nil; conn == nil {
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
	_ = client.SetDeadline(time.Now().Add(patience))
	return client
}
