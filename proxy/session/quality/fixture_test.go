package quality

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
	"srsx/test/kit/proxytest"
)

func named(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

// fleet is monitors that ask each other through JSON. It needs the fake clock.
type fleet struct {
	t     *testing.T
	peers []*peer

	mu        sync.Mutex // guards what follows
	published map[lb.Stream]bool
	questions int
}

// peer is a monitor with its table.
type peer struct {
	*Monitor

	fleet *fleet
	table *sessions.Table
	log   proxytest.Log

	// Guarded by fleet.mu.
	events []Change
	silent bool
}

func newFleet(t *testing.T, names ...string) *fleet {
	t.Helper()
	f := &fleet{t: t, published: make(map[lb.Stream]bool)}
	for _, name := range names {
		p := &peer{fleet: f, table: sessions.NewTable(prometheus.NewRegistry())}
		config := Config{Node: name, Table: p.table, Log: slog.New(slog.NewJSONHandler(&p.log, nil)), Placement: f.placement, OnChange: p.note}
		if len(names) > 1 {
			config.Ask = p.ask
		}
		p.Monitor = New(config)
		f.peers = append(f.peers, p)
	}
	for _, p := range f.peers {
		go p.Run(t.Context())
	}
	return f
}

func (f *fleet) placement(s lb.Stream) (lb.Placement, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return lb.Placement{Stream: s, Origin: "origin1", Publishing: f.published[s]}, f.published[s]
}

// locked runs a change or a look at what the fleet's lock guards.
func (f *fleet) locked(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (p *peer) note(c Change) { p.fleet.locked(func() { p.events = append(p.events, c) }) }

func (p *peer) verdictsHeard() (heard []Verdict) {
	p.fleet.locked(func() {
		for _, c := range p.events {
			heard = append(heard, c.Verdict)
		}
	})
	return heard
}

func (p *peer) ask(_ context.Context, q Question, _ ...lb.Stream) (answers []Answer, gaps Gaps) {
	for _, other := range p.fleet.peers {
		var silent bool
		p.fleet.locked(func() {
			p.fleet.questions++
			silent = other.silent
		})
		switch {
		case other == p:
		case silent:
			gaps.Silent = append(gaps.Silent, other.config.Node)
		default:
			a := overWire(p.fleet.t, other.Answer(overWire(p.fleet.t, q)))
			a.Peer = other.config.Node
			answers = append(answers, a)
		}
	}
	return answers, gaps
}

func overWire[T any](tb testing.TB, sent T) (received T) {
	tb.Helper()
	text, err := json.Marshal(sent)
	if err == nil {
		err = lb.DecodeJSON(text, &received)
	}
	if err != nil {
		tb.Errorf("%T does not pass between peers: %v", sent, err)
	}
	return received
}

func (p *peer) open(name, kind string) *sessions.Entry {
	request := proxy.Request{Stream: named(name), Kind: proxy.Kind(kind), Publish: kind == "rtmp"}
	e := &sessions.Entry{ID: p.table.NewID(), Request: request, Started: time.Now(), Cancel: func(error) {}}
	e.SetOrigin(lb.Origin{ID: "origin1"})
	if err := p.table.Add(e); err != nil {
		p.fleet.t.Error(err)
	}
	if request.Publish {
		p.fleet.locked(func() { p.fleet.published[request.Stream] = true })
	}
	return e
}

func (p *peer) inspect(name string) Report {
	p.fleet.t.Helper()
	r, err := p.Inspect(p.fleet.t.Context(), named(name))
	if err != nil {
		p.fleet.t.Fatal(err)
	}
	return r
}

// pass lets time pass, and the monitors finish their work.
func pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// encoder is a live source on a good link, which can freeze.
type encoder struct {
	entry *sessions.Entry

	mu     sync.Mutex // guards what follows
	frozen bool
	link   meter.Link
	media  describe.Media
}

// publish starts an encoder, or with kind "pull" an edge's pull.
func (p *peer) publish(name, kind string) *encoder {
	enc := &encoder{entry: p.open(name, kind), link: meter.Link{RoundTrip: 12 * time.Millisecond}}
	enc.media.Tracks = []describe.Track{{Kind: describe.Video, Codec: describe.H264, KeyFrameInterval: 2}}
	m := new(meter.Publisher)
	enc.entry.Meter().MeasurePublisher(m, enc)
	go enc.run(p.fleet.t.Context(), m)
	return enc
}

func (e *encoder) run(ctx context.Context, m *meter.Publisher) {
	const frame = 100                // ms
	time.Sleep(7 * time.Millisecond) // so that no frame races with a reading or a step of a test
	start := time.Now()
	var next int64
	for ctx.Err() == nil {
		e.mu.Lock()
		if e.frozen {
			e.link.Replies++
		}
		for ; !e.frozen && next <= time.Since(start).Milliseconds(); next += frame {
			m.Frame(time.Now(), meter.Video, uint32(next), 4000)
			m.Frame(time.Now(), meter.Audio, uint32(next), 1000)
			e.entry.Count(5000, 0)
			e.link.Packets += 4
		}
		e.mu.Unlock()
		select {
		case <-ctx.Done():
		case <-time.After(frame * time.Millisecond):
		}
	}
}

// stutter freezes the encoder for 2.5 s of every 5.
func (e *encoder) stutter(times int) {
	for i := range 2 * times {
		e.mu.Lock()
		e.frozen = i%2 == 0
		e.mu.Unlock()
		time.Sleep(2500 * time.Millisecond)
	}
}

func (e *encoder) Links() (encoder, origin meter.Link) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.link, meter.Link{}
}

func (e *encoder) Media() describe.Media {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.media
}

// viewer reads a stream of 50 kB/s at some speed.
type viewer struct {
	entry *sessions.Entry
	speed float64
}

func (p *peer) watch(name, kind string, speed float64) *viewer {
	v := &viewer{entry: p.open(name, kind), speed: speed}
	v.entry.Count(0, 1) // its first media
	v.entry.Meter().MeasureViewer(v)
	return v
}

func (v *viewer) ViewerLink() (meter.Link, time.Duration) {
	written := 50_000 * time.Since(v.entry.Started).Seconds()
	v.entry.Count(0, int64(written)-v.entry.Bytes())
	return meter.Link{Backlog: int(written * (1 - v.speed))}, 0
}
