//go:build full

package bench

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/test/kit/loadtest"
)

// protocol is the kind of traffic through a relay.
type protocol int

const (
	overRTMP  protocol = iota
	overFLV            // streaming HTTP
	overHLS            // short HTTP requests
	fromCache          // HLS from a cache
)

func protocolOf(kind loadtest.Kind) protocol {
	return [...]protocol{loadtest.Publish: overRTMP, loadtest.Play: overRTMP, loadtest.FLV: overFLV, loadtest.HLS: overHLS}[kind]
}

func (p protocol) pick(rtmp, http string) string {
	if p == overRTMP {
		return rtmp
	}
	return http
}

func (p protocol) origin(d *loadtest.Driver) string { return p.pick(d.RTMP, d.HTTP) }

const (
	tcpRounds     = 3
	tcpWindow     = time.Second
	tcpProfile    = 3 * time.Second
	maxConnecting = 8 // clients that connect concurrently
)

// tcpRow is a load and the figures to report for it.
type tcpRow struct {
	name    string
	load    loadtest.Load
	window  time.Duration // of each measurement; 0: tcpWindow
	turns   int           // that each relay's window is split into; 0: one
	open    func(tb testing.TB, d *loadtest.Driver, relay *tcpRelay) traffic
	figures []tcpFigure

	segmentSize int // bytes; 0: the driver's default
}

func (w tcpRow) startDriver(b *testing.B) *loadtest.Driver {
	d := loadtest.Start(b)
	if w.segmentSize > 0 {
		d.SetSegmentSize(w.segmentSize)
	}

	return d
}

// tcpFigure is one line of the table.
type tcpFigure struct {
	unit   string
	of     func(r tcpReading) float64
	wanted []target
	more   bool
	quote  quote
}

// traffic generates and counts the load on one relay.
type traffic interface {
	Start(l loadtest.Load) (stop func() (lost int))
	Take() loadtest.Tally
}

// tcpReading is the measurement of one relay in one window.
type tcpReading struct {
	loadtest.Tally

	window, used time.Duration // used: the relay's CPU time
}

func (r *tcpReading) add(more tcpReading) {
	r.Frames += more.Frames
	r.Bytes += more.Bytes
	r.Late = append(r.Late, more.Late...)
	r.window += more.window
	r.used += more.used
}

func perGigabyte(r tcpReading) float64 { return r.used.Seconds() / float64(r.Bytes) * 1e9 }
func perAnswer(r tcpReading) float64   { return r.used.Seconds() / float64(r.Frames) * 1e6 }
func megabytes(r tcpReading) float64   { return float64(r.Bytes) / r.window.Seconds() / 1e6 }
func latencyP99(r tcpReading) float64 {
	_, p99, _ := quantiles(r.Late)
	return p99.Seconds() * 1000
}

func latencyP50(r tcpReading) float64 { return median(r.Late).Seconds() * 1000 }

// tcpLane is a relay with its traffic.
type tcpLane struct {
	*tcpRelay
	traffic

	rounds []tcpReading
	lost   int // frames lost or corrupted
}

// startFunc starts the named relay. It returns nil if the relay is absent or does not
// support the load.
type startFunc func(tb testing.TB, name string, d *loadtest.Driver) *tcpRelay

// measure measures the relays in turn, for several rounds.
func (w tcpRow) measure(b *testing.B, start startFunc, c *relayTable) {
	d := w.startDriver(b)

	var lanes []*tcpLane
	for _, name := range append([]string{relaySrsx}, c.relays...) {
		if relay := start(b, name, d); relay != nil {
			l := &tcpLane{tcpRelay: relay, traffic: w.open(b, d, relay)}
			// Some relays drop frames until they have connected to the origin.
			if early := l.Take(); name == relaySrsx {
				l.lost = early.Lost + early.Bad
			}
			lanes = append(lanes, l)
		}
	}
	for range tcpRounds {
		w.measureRound(b, lanes)
	}
	if *profiles != "" { // last, because profiling would distort the results
		lanes[slices.IndexFunc(lanes, func(l *tcpLane) bool { return l.name == relaySrsx })].profile(b, w)
	}
	for _, l := range lanes {
		if l.lost == 0 {
			continue
		}

		b.Logf("%s: %s lost or corrupted %d frames", w.name, l.name, l.lost)
		if l.name == relaySrsx {
			b.Fail()
		}
	}
	for _, f := range w.figures {
		c.add(f.compare(w.name, lanes))
	}
}

// measureRound adds one reading to each lane.
func (w tcpRow) measureRound(b *testing.B, lanes []*tcpLane) {
	b.Helper()

	turns := max(1, w.turns)
	window := cmp.Or(w.window, tcpWindow) / time.Duration(turns)
	sums := make([]tcpReading, len(lanes))
	for range turns {
		for i, l := range lanes {
			sums[i].add(l.measure(b, w.load, window))
		}
	}

	for i, l := range lanes {
		l.rounds = append(l.rounds, sums[i])
	}
}

func (l *tcpLane) measure(b *testing.B, load loadtest.Load, window time.Duration) tcpReading {
	b.Helper()
	stop := l.Start(load)
	time.Sleep(warmup)
	before := l.Take()
	from := l.used(b)
	began := time.Now()
	time.Sleep(window)
	r := tcpReading{Tally: l.Take(), window: time.Since(began), used: l.used(b) - from}
	lost := stop()
	after := l.Take()
	for _, t := range []loadtest.Tally{before, r.Tally, after} {
		lost += t.Lost + t.Bad
	}
	if r.Frames == 0 && lost == 0 {
		b.Fatalf("nothing arrives through %s", l.name)
	}
	l.lost += lost
	return r
}

// profile writes a CPU profile of srsx under load.
func (l *tcpLane) profile(b *testing.B, w tcpRow) {
	b.Helper()
	stop := l.Start(w.load)
	defer stop()
	l.peer.Profile(b, filepath.Join(*profiles, strings.ReplaceAll(b.Name(), "/", "-")+".prof"), tcpProfile)
}

// compare takes the median round of each relay.
func (f tcpFigure) compare(name string, lanes []*tcpLane) comparison {
	c := comparison{what: name, unit: f.unit, loses: make(map[string]bool), wanted: f.wanted, more: f.more, quote: f.quote}
	for _, l := range lanes {
		if l.lost > 0 {
			c.loses[l.name] = true
			continue
		}
		for _, r := range l.rounds {
			c.record(l.name, f.of(r))
		}
	}
	return c
}
