package load_test

import (
	"fmt"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/load"
)

var cam = lb.Stream{VHost: "v", App: "live", Name: "cam"}

// book is a state with origins a and b, and a ledger that follows it.
type book struct {
	*load.Ledger

	t     *testing.T
	state *fsm.State
	now   time.Time
}

func newBook(t *testing.T) *book {
	t.Helper()
	b := &book{load.NewLedger(), t, fsm.NewState(), time.Unix(1e9, 0)}
	b.apply(fsm.PutOrigin{Origin: lb.Origin{ID: "a", Weight: 1}}, fsm.PutOrigin{Origin: lb.Origin{ID: "b", Weight: 1}})
	return b
}

func (b *book) apply(commands ...fsm.Command) (last fsm.Result) {
	b.t.Helper()
	for _, last = range b.state.Apply(b.state.Index()+1, b.now, commands...) {
		if last.Err != nil {
			b.t.Fatal(last.Err)
		}
		for _, change := range last.Changes {
			b.Observe(b.state, change, b.now)
		}
	}
	return last
}

func (b *book) report(peer string, streams ...lb.StreamUsage) {
	b.Record(b.state, load.Report{Peer: peer, Streams: streams, TTL: 10 * time.Second}, b.now)
}

func (b *book) expect(what, usages, obstacle string) {
	b.t.Helper()
	p, _ := b.state.Placement(cam)
	if got := fmt.Sprint(b.Of("a").Usage, b.Of("b").Usage); got != usages || b.Obstacle(&p) != obstacle {
		b.t.Errorf("%s: %s, %q; want %s, %q", what, got, b.Obstacle(&p), usages, obstacle)
	}
}

func TestLoadFollowsItsStream(t *testing.T) {
	b := newBook(t)
	generation := b.apply(
		fsm.Place{Stream: cam, Origin: "a", Holder: lb.Holder{Peer: "p"}, Publish: true}, fsm.Place{Stream: cam, Holder: lb.Holder{Peer: "q"}},
	).Placement.Generation
	publisher := lb.StreamUsage{Stream: cam, Published: true, Received: 10}
	b.report("p", publisher)
	b.expect("one peer is silent", "{1 10} {0 0}", load.Unmeasured)
	b.report("q", lb.StreamUsage{Stream: cam, Players: 8, Sent: 80})
	b.expect("both have reported", "{9 90} {0 0}", "")
	b.Reserve(cam, "b")
	b.expect("a move is proposed", "{9 90} {9 90}", "")
	b.apply(fsm.AddCopy{Stream: cam, Generation: generation, To: "b", Replaces: "a"})
	b.Release(cam, "b")
	b.expect("it has started", "{0 0} {9 90}", load.Moving)
	if shifted := b.Of("b").Shifted; shifted.Connections != 9 {
		t.Errorf("b has gained %v since its report", shifted)
	}
	b.apply(fsm.DropCopy{Stream: cam, Generation: generation, Origin: "b", Failure: "refused"})
	b.expect("it has failed", "{9 90} {0 0}", "")
	b.apply(fsm.AddCopy{Stream: cam, Generation: generation, To: "b"}, fsm.StartCopy{Stream: cam, Generation: generation, Origin: "b"})
	b.expect("a copy", "{5 50} {5 50}", "")
	b.RecordFixed("q", cam)
	b.expect("a fixed session", "{5 50} {5 50}", load.Fixed)
	b.now = b.now.Add(time.Minute)
	b.report("p", publisher)
	b.Refresh(b.state, b.now, 1)
	b.expect("one peer has died", "{1 10} {1 10}", load.Unmeasured)
	b.report("p")
	b.apply(fsm.Forget{Stream: cam})
	b.expect("the stream has ended", "{0 0} {0 0}", load.Unpublished)
	if _, running := b.Running(cam); running || b.Of("a").Measured != 0 {
		t.Errorf("the ledger keeps the stream: %+v", b.Of("a"))
	}
}

func TestOriginsReportIsDroppedWhenItIsWrongOrOld(t *testing.T) {
	b := newBook(t)
	for i, step := range []struct {
		connections int64
		limit       float64
	}{{1000, 1000}, {1001, 0}, {5, 0}} {
		b.RecordOrigin("a", lb.Load{CPUPercent: 50, Connections: step.connections, DefaultMaxConnections: 1000}, b.now)
		if got := b.Of("a").MaxConnections; got != step.limit {
			t.Errorf("report %d: the limit is %v; want %v", i, got, step.limit)
		}
	}
	b.Refresh(b.state, b.now.Add(2*time.Minute), 1)
	if got := b.Of("a"); got != (fsm.Load{}) {
		t.Errorf("after two minutes: %+v", got)
	}
}

func TestPools(t *testing.T) {
	type origin struct {
		state       lb.OriginState
		streams     int
		maxStreams  uint32
		cpu, maxCon float64
	}
	for name, c := range map[string]struct {
		origins []origin
		want    string // origins, streams, fullness, tightest, after a loss, can lose
	}{
		"none":                 {want: "0 0 1 origins 1 false"},
		"one":                  {[]origin{{cpu: 10}}, "1 0 0.1 cpu 1 false"},
		"no limit is known":    {[]origin{{streams: 5}, {}}, "2 5 0  0 true"},
		"half full":            {[]origin{{cpu: 80}, {cpu: 20}}, "2 0 0.5 cpu 1 true"},
		"more than half":       {[]origin{{cpu: 60}, {cpu: 60}}, "2 0 0.6 cpu 1.2 false"},
		"an unknown CPU":       {[]origin{{cpu: 60}, {}}, "2 0 0.6 cpu 1.2 false"},
		"the tightest":         {[]origin{{streams: 8, maxCon: 10, cpu: 5}, {maxCon: 10, cpu: 5}}, "2 8 0.4 connections 0.8 true"},
		"the largest is lost":  {[]origin{{streams: 20, maxCon: 90}, {maxCon: 10}}, "2 20 0.2 connections 2 false"},
		"a drain is only load": {[]origin{{state: lb.Draining, streams: 6, maxStreams: 10}, {maxStreams: 10}, {maxStreams: 10}}, "2 6 0.3 streams 0.6 true"},
		"a dead one is none":   {[]origin{{state: lb.Down, streams: 6, cpu: 99}, {cpu: 10}}, "1 0 0.1 cpu 1 false"},
		"one without a cap":    {[]origin{{streams: 10, maxStreams: 10}, {}}, "2 10 0  0 true"},
	} {
		var origins []load.Origin
		for _, o := range c.origins {
			known := lb.Origin{State: o.state, Weight: 1, MaxStreams: o.maxStreams, Labels: []string{"big"}}
			gauge := new(fsm.Policy).Gauge(&known, o.streams, fsm.Load{CPUPercent: o.cpu, MaxConnections: o.maxCon}, fsm.Scale{})
			origins = append(origins, load.Origin{Origin: known, Gauge: gauge})
		}
		pools := load.Capacity(origins, []fsm.Rule{{Pool: "big", Backup: "empty"}}).Pools
		p := pools[1]
		if got := fmt.Sprintln(p.Origins, p.Streams, p.Fullness, p.Tightest, p.FullnessAfterLoss, p.CanLoseOrigin); got != c.want+"\n" {
			t.Errorf("%s: %swant %s", name, got, c.want)
		}
		if len(pools) != 3 || pools[0].Name != "*" || pools[0].Fullness != p.Fullness || pools[2].Tightest != "origins" {
			t.Errorf("%s: pools = %+v; want all origins, big, and an empty one", name, pools)
		}
	}
}
