//go:build full

package bench

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/rpc"
	"os"
	"runtime"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"srsx/lb"
)

// Options of a peer in a process.
type Options struct {
	Name, Dir       string
	Cluster, Gossip string // host:port
	Seeds           string // gossip addresses of all
	Alone           bool   // restarts without waiting for the other two
}

// Server is a peer's id and address.
type Server struct{ ID, Addr string }

// Status is a peer's role and progress.
type Status struct {
	Leads, Settled bool
	Applied        uint64
}

// None is an empty RPC argument or reply.
type None struct{ Nothing bool } // gob wants a field

// design is an implementation of replicated placements.
type design interface {
	open(ctx context.Context, o Options) (Server, error)
	bootstrap(ctx context.Context, servers []Server) error
	status() Status
	register(ctx context.Context, o lb.Registration) error
	place(ctx context.Context, w lb.Want) (lb.Lease, error)
	lookup(s lb.Stream) bool
}

// serveDrive runs a design until standard input ends.
func serveDrive(role string) {
	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelInfo}))
	d := &Drive{}
	switch role {
	case roleBatched:
		b := &batched{log: log}
		d.design = b
		d.batched = b
	case rolePlain:
		d.design = &plain{log: log}
	default:
		panic("role " + role)
	}
	server := rpc.NewServer()
	if err := server.Register(d); err != nil {
		panic(err)
	}
	server.ServeConn(pipes{os.Stdin, os.Stdout})
}

// Drive is the RPC service that controls a peer process.
type Drive struct {
	design  design
	batched *batched // nil: another design
	seen    atomic.Pointer[placedTimes]
	profile *os.File
}

// Open opens the peer and returns how others reach it.
func (d *Drive) Open(o Options, s *Server) (err error) {
	*s, err = d.design.open(context.Background(), o)
	return err
}

// Bootstrap forms a cluster of the open peers.
func (d *Drive) Bootstrap(servers []Server, _ *None) error {
	return d.design.bootstrap(context.Background(), servers)
}

// Status returns the peer's status.
func (d *Drive) Status(_ None, s *Status) error {
	*s = d.design.status()
	return nil
}

// Register registers n origins.
func (d *Drive) Register(n int, _ *None) error {
	for i := range n {
		if err := d.design.register(context.Background(), registration(i)); err != nil {
			return err
		}
	}
	return nil
}

func registration(i int) lb.Registration {
	return lb.Registration{Origin: lb.Origin{
		ID: lb.OriginID("origin-" + strconv.Itoa(i)), IP: "127.0.0.1", Weight: lb.DefaultWeight,
		Static:      true,
		Incarnation: lb.Incarnation{Server: "origin-" + strconv.Itoa(i), Service: "s", PID: "1"},
		Endpoints:   lb.Endpoints{RTMP: []string{"127.0.0.1:" + strconv.Itoa(1935+i)}},
	}}
}

func stream(prefix string, i int) lb.Stream {
	return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: fmt.Sprintf("%s-%08x", prefix, i)}
}

func publish(s lb.Stream) lb.Want { return lb.Want{Stream: s, Protocol: lb.RTMP, Publish: true} }

// Request describes a session to place.
type Request struct {
	Prefix  string
	Number  int
	Publish bool
}

// Placed is the result of Place.
type Placed struct {
	Took    time.Duration
	At      int64 // completion time, in Unix nanoseconds
	Origin  string
	Created bool
	Known   bool // the peer knew the stream before the request
}

// Place places one stream, or finds where it is.
func (d *Drive) Place(o Request, p *Placed) error {
	s := stream(o.Prefix, o.Number)
	p.Known = d.design.lookup(s)
	began := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), placeTimeout)
	defer cancel()
	lease, err := d.design.place(ctx, lb.Want{Stream: s, Protocol: lb.RTMP, Publish: o.Publish})
	p.Took = time.Since(began)
	p.At = time.Now().UnixNano()
	p.Origin = string(lease.Origin.ID)
	p.Created = lease.Created
	return err
}

// placeTimeout limits one placement.
const placeTimeout = 10 * time.Second

// Range is a set of numbered streams.
type Range struct {
	Prefix string
	Count  int
}

// Count returns how many of the streams are known here.
func (d *Drive) Count(r Range, known *int) error {
	for i := range r.Count {
		if d.design.lookup(stream(r.Prefix, i)) {
			*known++
		}
	}
	return nil
}

// Hot measures repeated lookups of one stream, and acquiring it for a
// session.
func (d *Drive) Hot(o Request, h *HotResult) error {
	s := stream(o.Prefix, o.Number)
	missed := false
	h.Allocations = testing.AllocsPerRun(1000, func() { missed = missed || !d.design.lookup(s) })
	const turns = 2_000_000
	began := time.Now()
	for range turns {
		missed = missed || !d.design.lookup(s)
	}
	h.Took = time.Since(began) / turns
	if missed {
		return fmt.Errorf("%v is not placed", s)
	}
	if d.batched == nil {
		return nil
	}
	return h.hold(d.batched.balancer, lb.Want{Stream: s, Protocol: lb.RTMP})
}

// HotResult is the result of Hot.
type HotResult struct {
	Took        time.Duration
	Allocations float64

	Session       time.Duration // to acquire and release it
	SessionAllocs float64       // per session
}

// hold measures acquire and release while another session holds the stream.
func (h *HotResult) hold(b lb.Balancer, w lb.Want) error {
	stays, err := b.Acquire(context.Background(), w)
	if err != nil {
		return err
	}
	defer b.Release(stays)
	acquireAndRelease := func() {
		l, acquireErr := b.Acquire(context.Background(), w)
		err = errors.Join(err, acquireErr)
		if acquireErr == nil {
			b.Release(l)
		}
	}
	h.SessionAllocs = testing.AllocsPerRun(1000, acquireAndRelease)
	const turns = 200_000
	began := time.Now()
	for range turns {
		acquireAndRelease()
	}
	h.Session = time.Since(began) / turns
	return err
}

// Memory returns the memory use of the process.
func (d *Drive) Memory(_ None, m *Memory) error {
	runtime.GC()
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	m.Heap = stats.HeapAlloc
	resident, err := residentSize()
	m.Resident = resident
	return err
}

// Memory is in bytes.
type Memory struct {
	Heap     uint64 // of live objects
	Resident uint64 // of the process, without the mapped log file
}

func residentSize() (uint64, error) {
	text, err := os.ReadFile("/proc/self/status")
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, "RssAnon:"); ok {
			kb, err := strconv.ParseUint(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			return kb << 10, err
		}
	}
	return 0, fmt.Errorf("no RssAnon in %q", text)
}
