// Package origintest provides a fake origin that registers and responds like SRS. Unlike a real
// origin, it can refuse, hang, send half a response or crash on demand.
//
// The tests of this package are a contract: each real SRS that the environment names must pass them
// too (see package realorigin). They do not cover these differences:
//
//   - It has no vhosts, SRT or WebRTC.
//   - It serves all formats of a stream at once, and only FLV carries the publisher's frames.
//   - Its HLS follows the clock, and ends with the publisher. SRS keeps serving the files.
package origintest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/bluenviron/gortmplib/pkg/amf0"
)

// Version is the release of SRS that an [Origin] imitates.
const Version = "7.0.18"

// Config describes an [Origin]. The zero value is a healthy origin that does
// not register.
type Config struct {
	Server   string         // server id, kept over restarts; empty: unique to this origin
	DeviceID string         // as configured in SRS; empty: none
	IP       string         // as registered; empty: that of the Host
	Host     Host           // where it runs; nil: 127.0.0.1
	Ports    [3]string      // of RTMP, HTTP and the API, on a Host of its own; empty: free ones
	Register string         // URL of the heartbeat; empty: no heartbeat
	Interval time.Duration  // between heartbeats; 0: 9s, as SRS
	FullAddr bool           // register rtmp, http and api as ip:port, not as a port
	Summary  map[string]any // the load in the heartbeat, see [Summaries]; nil: none
	Script   Script

	ListStreams bool // answer GET /api/v1/streams/
	ZeroTime    bool // start each player's timestamps at 0, as SRS's time_jitter full
	EndBodies   bool // abort live HTTP bodies at an unpublish, as SRS
	NoGOPCache  bool // start players at the next frame, as SRS's gop_cache off

	// ListedExt follows each name in that list. SRS lists cam.flv if a viewer by HTTP came before the encoder.
	ListedExt string

	// Exact turns on ListStreams, ZeroTime and EndBodies, and these quirks of SRS:
	//   - An HTTP viewer waits for the publisher, instead of getting 404.
	//   - The FLV header names only the tracks that the stream has, and MP3 has the type audio/mpeg.
	//   - A second publisher is closed without a status, instead of getting NetStream.Publish.BadName.
	//   - An RTMP name is cut at its last dot, and a name outside ASCII keeps its query.
	//   - HLS files are named after the first request for their stream, as in cam.flv.m3u8.
	Exact bool

	// MaxConnections bounds the connections of all ports together. A port that has refused one accepts
	// no more until a restart. 0: no limit.
	MaxConnections int

	// Transcode copies each stream NAME to NAME_ff. As SRS's transcoder does, it plays and publishes at
	// 127.0.0.1 and the port of the publisher's tcUrl. It does nothing if that tcUrl has no port.
	Transcode bool
}

// Host is a machine with one address.
type Host interface {
	IP() string
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// loopback is this machine as a [Host].
type loopback struct {
	net.ListenConfig
	net.Dialer
}

// IP returns the address of this machine.
func (*loopback) IP() string { return "127.0.0.1" }

// Stage is a point in the life of an RTMP connection.
type Stage int

// The stages at which a [Script] can inject a fault. Nowhere is the zero value.
const (
	Nowhere      Stage = iota
	AtAccept           // before any byte
	AtHandshake        // S0 and half of S1 are sent
	AtConnect          // connect was read
	AtStream           // createStream was read
	AtStart            // publish or play was read
	AfterSuccess       // the status was sent
)

// Status is a refusal by RTMP. SRS sends one only for a 302, and otherwise closes the connection.
type Status struct {
	Code        string
	Description string
	Redirect    string // the tcUrl of a 302; as at SRS, that for play follows NetStream.Play.Start
}

// Script says where an origin differs from a healthy one.
type Script struct {
	SilentAt  Stage // keeps reading but stops responding
	DieAt     Stage // resets the connection
	GarbageAt Stage // responds with invalid RTMP

	RefuseConnect *Status
	RefusePublish *Status
	RefusePlay    *Status
	DenyPlay      bool // closes after NetStream.Play.Start, as SRS does when on_play refuses

	// HTTP takes over a request; false lets the origin answer as usual.
	HTTP func(w http.ResponseWriter, r *http.Request) bool
}

// Seen records one client request.
type Seen struct {
	Kind   string // connect, publish, play, http
	Remote string

	// RTMP.
	Connect amf0.Object    // the properties of connect
	Client  netip.AddrPort // from an F3 header, port 0; invalid without one
	TCURL   string
	App     string
	Name    string // stream name as received, with its query

	// HTTP.
	Request *http.Request // without a usable body
}

// Origin is one media server. Its methods are safe for concurrent use.
type Origin struct {
	config Config
	hub    hub
	gate   gate
	client http.Client

	mu      sync.Mutex
	script  Script    // guarded by mu
	seen    []Seen    // guarded by mu
	run     *run      // guarded by mu; nil: stopped
	ports   [3]string // guarded by mu; rtmp, http, api: kept over restarts
	held    []func()  // guarded by mu; release the ports reserved while stopped
	beats   int       // guarded by mu
	lastErr error     // guarded by mu; of the heartbeat

	incarnation atomic.Int64
	renewed     atomic.Pointer[string] // the server id since [Origin.Recreate]
}

// run is one incarnation from start to stop.
type run struct {
	cancel context.CancelFunc
	done   sync.WaitGroup
	closes []func()

	mu     sync.Mutex
	conns  map[net.Conn]struct{} // guarded by mu
	killed bool                  // guarded by mu
}

// originCount makes server ids unique within a test process.
var originCount atomic.Int64 //nolint:gochecknoglobals // only for unique names

// Start runs an origin on free loopback ports until the test ends.
func Start(tb testing.TB, config Config) *Origin {
	tb.Helper()
	if config.Server == "" {
		config.Server = fmt.Sprintf("vid-%07d", originCount.Add(1))
	}
	if config.Host == nil {
		config.Host = &loopback{}
	}
	if config.IP == "" {
		config.IP = config.Host.IP()
	}
	if config.Interval == 0 {
		config.Interval = 9 * time.Second
	}
	if config.Exact {
		config.ListStreams = true
		config.ZeroTime = true
		config.EndBodies = true
	}
	o := &Origin{config: config, script: config.Script, ports: cmp.Or(config.Ports, [3]string{"0", "0", "0"})}
	o.hub.noGOPCache = config.NoGOPCache
	o.client.Transport = &http.Transport{DisableKeepAlives: true, DialContext: config.Host.DialContext} // SRS dials each time
	if err := o.start(); err != nil {
		tb.Fatalf("start origin: %v", err)
	}
	tb.Cleanup(func() {
		o.Kill()
		o.mu.Lock()
		defer o.mu.Unlock()
		o.free()
	})
	return o
}

func (o *Origin) start() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.run != nil {
		return errors.New("origin runs already")
	}
	o.incarnation.Add(1)
	ctx, cancel := context.WithCancel(context.Background())
	r := &run{cancel: cancel, conns: make(map[net.Conn]struct{})}
	serve := []func(*run, net.Listener){o.serveRTMP, o.serveHTTP, o.serveAPI}
	listeners := make([]net.Listener, 0, len(serve))
	for i := range serve {
		ln, err := o.listen(ctx, o.ports[i])
		if err != nil {
			cancel()
			for _, ln := range listeners {
				_ = ln.Close()
			}
			return err
		}
		listeners = append(listeners, ln)
		o.ports[i] = strconv.Itoa(ln.Addr().(*net.TCPAddr).Port) //nolint:errcheck // a TCP listener
		r.closes = append(r.closes, func() { _ = ln.Close() })
	}
	for i, s := range serve {
		limited := limitedListener{Listener: listeners[i], run: r, limit: o.config.MaxConnections, stopped: ctx.Done()}
		r.done.Go(func() { s(r, gatedListener{limited, &o.gate}) })
	}
	if o.config.Register != "" {
		r.done.Go(func() { o.heartbeat(ctx) })
	}
	o.run = r
	o.free()
	return nil
}

// free releases the reserved ports. The caller holds o.mu.
func (o *Origin) free() {
	for _, free := range o.held {
		free()
	}
	o.held = nil
}

// listen opens a port, "0" for any. It retries while the port is in use, because a forked child
// holds copies of our closed listeners until it calls exec.
func (o *Origin) listen(ctx context.Context, port string) (net.Listener, error) {
	const timeout = 10 * time.Second
	for end := time.Now().Add(timeout); ; time.Sleep(time.Millisecond) {
		ln, err := o.config.Host.Listen(ctx, "tcp", net.JoinHostPort(o.config.Host.IP(), port))
		if port == "0" || !errors.Is(err, syscall.EADDRINUSE) || time.Now().After(end) {
			return ln, err
		}
	}
}

// Kill stops the origin as kill -9 does: it resets connections without notice.
func (o *Origin) Kill() {
	o.mu.Lock()
	r := o.run
	o.run = nil
	o.mu.Unlock()
	if r == nil {
		return
	}
	o.Hang() // a dead process answers on no connection, although the resets take a while
	r.cancel()
	for _, c := range r.closes {
		c()
	}
	o.hold()
	r.mu.Lock()
	r.killed = true
	for c := range r.conns {
		reset(c)
	}
	r.mu.Unlock()
	o.Resume()
	r.done.Wait()
	o.hub.clear()
}

// DropClients resets all connections of a running origin, as when its worker crashes. Its ports stay open.
func (o *Origin) DropClients() {
	o.mu.Lock()
	r := o.run
	o.mu.Unlock()

	o.Hang() // as in Kill
	defer o.Resume()

	r.mu.Lock()
	defer r.mu.Unlock()
	for c := range r.conns {
		reset(c)
	}
}

// hold reserves the ports for the next start. Only on loopback can another process take them.
func (o *Origin) hold() {
	if _, here := o.config.Host.(*loopback); !here {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, port := range o.ports {
		o.held = append(o.held, holdPort(port))
	}
}

// Restart kills the origin and starts it on the same ports as a new
// incarnation: same server id, new service and pid.
func (o *Origin) Restart(tb testing.TB) {
	tb.Helper()
	o.Kill()
	if err := o.start(); err != nil {
		tb.Fatalf("restart origin: %v", err)
	}
}

// Recreate is Restart for a container that loses its files, and with them its server id.
func (o *Origin) Recreate(tb testing.TB) {
	tb.Helper()
	o.Kill()
	o.renewed.Store(new(fmt.Sprintf("vid-%07d", originCount.Add(1))))
	o.Restart(tb)
}

// reset closes c so that the other side sees a reset, not an orderly end.
func reset(c net.Conn) {
	if gated, ok := c.(gatedConn); ok {
		c = gated.Conn
	}
	if t, ok := c.(*net.TCPConn); ok {
		_ = t.SetLinger(0)
	}
	_ = c.Close()
}

// track keeps c for Kill until the returned function is called.
func (r *run) track(c net.Conn) (forget func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.killed {
		reset(c) // accepted just before the listener closed
	}
	r.conns[c] = struct{}{}
	return func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.conns, c)
	}
}

// Behave replaces the script for new connections and requests.
func (o *Origin) Behave(s Script) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.script = s
}

func (o *Origin) behaviour() Script {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.script
}

func (o *Origin) saw(s Seen) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen = append(o.seen, s)
}

// Seen returns the recorded requests of one kind, oldest first.
func (o *Origin) Seen(kind string) []Seen {
	o.mu.Lock()
	defer o.mu.Unlock()
	var of []Seen
	for _, s := range o.seen {
		if s.Kind == kind {
			of = append(of, s)
		}
	}
	return of
}

// Server returns the server id.
func (o *Origin) Server() string { return *cmp.Or(o.renewed.Load(), &o.config.Server) }

// Service returns the service id of this incarnation.
func (o *Origin) Service() string { return fmt.Sprintf("s%07d", o.incarnation.Load()) }

// PID returns the process id of this incarnation, as registered.
func (o *Origin) PID() string { return strconv.FormatInt(o.pid(), 10) }

func (o *Origin) pid() int64 { return 20000 + o.incarnation.Load() }

// RTMP returns host:port of the RTMP listener.
func (o *Origin) RTMP() string { return o.addr(0) }

// HTTP returns host:port of the media HTTP listener.
func (o *Origin) HTTP() string { return o.addr(1) }

// API returns host:port of the HTTP API listener.
func (o *Origin) API() string { return o.addr(2) }

func (o *Origin) addr(i int) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return net.JoinHostPort(o.config.Host.IP(), o.ports[i])
}

// Publishing reports whether app/name has a publisher here.
func (o *Origin) Publishing(key string) bool { return o.hub.publishing(key) }

// Streams returns the number of streams that are published here.
func (o *Origin) Streams() int { return o.hub.publishers() }
