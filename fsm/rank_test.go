package fsm

import (
	"testing"
	"time"
)

func TestPolicyRanks(t *testing.T) {
	const near, far = time.Millisecond, 100 * time.Millisecond
	viewers := func(n float64) Load { return Load{Measured: 1, Usage: Usage{Connections: n}} }
	for name, c := range map[string]struct {
		policy     Policy
		streams    [2]int // on a and b
		loads      [2]Load
		roundTrips [2]time.Duration
		want       string
	}{
		"ten streams without viewers before one with 2000": {streams: [2]int{1, 10}, loads: [2]Load{viewers(2000)}, want: "b"},
		"three thin streams before a thick one": {
			streams: [2]int{1, 3}, loads: [2]Load{{Measured: 1, Usage: Usage{1, 5e6}}}, want: "b",
		},
		"many streams before a saturated process": {streams: [2]int{0, 50}, loads: [2]Load{{CPUPercent: 100}, {CPUPercent: 20}}, want: "b"},
		"many streams before a busy process":      {streams: [2]int{0, 50}, loads: [2]Load{{CPUPercent: 60}, {CPUPercent: 20}}, want: "b"},
		"below half, the streams decide":          {streams: [2]int{0, 50}, loads: [2]Load{{CPUPercent: 40}, {CPUPercent: 5}}, want: "a"},
		"a busy host counts":                      {streams: [2]int{3, 4}, loads: [2]Load{{HostCPUPercent: 100}}, want: "b"},
		"connections that do not come through a peer": {
			streams: [2]int{0, 50}, loads: [2]Load{{Connections: 950, MaxConnections: 1000}, {MaxConnections: 1000}}, want: "b",
		},
		"the configured limit before that of its kind": {
			policy:  Policy{Limits: Limits{Default: Usage{Connections: 10000}}},
			streams: [2]int{0, 50}, loads: [2]Load{{Connections: 950, MaxConnections: 1000}}, want: "a",
		},
		"the origin's own limit before the default": {
			policy:  Policy{Limits: Limits{Default: Usage{Connections: 1000}, ByOrigin: map[string]Usage{"a": {Connections: 100}}}},
			streams: [2]int{1, 1}, loads: [2]Load{viewers(60), viewers(200)}, want: "b",
		},
		"a thin link": {
			policy:  Policy{Limits: Limits{ByOrigin: map[string]Usage{"a": {Bandwidth: 1e5}}}},
			streams: [2]int{1, 10}, loads: [2]Load{{Measured: 1, Usage: Usage{1, 1e5}}}, want: "b",
		},
		"streams since the last report raise the CPU": {
			streams: [2]int{20, 30}, loads: [2]Load{{CPUPercent: 45, Shifted: Usage{Connections: 15}}, {CPUPercent: 45}}, want: "b",
		},
		"near before empty":            {streams: [2]int{0, 50}, roundTrips: [2]time.Duration{far, near}, want: "b"},
		"unknown is not far":           {streams: [2]int{0, 50}, roundTrips: [2]time.Duration{0, far}, want: "a"},
		"within a site, load decides":  {streams: [2]int{0, 1}, roundTrips: [2]time.Duration{8 * near, near}, want: "a"},
		"a far site is a site as well": {streams: [2]int{0, 1}, roundTrips: [2]time.Duration{far + 20*near, far}, want: "a"},
		"near and busy before far":     {loads: [2]Load{{}, {CPUPercent: 80}}, roundTrips: [2]time.Duration{far, near}, want: "b"},
		"far before full":              {loads: [2]Load{{}, {CPUPercent: 95}}, roundTrips: [2]time.Duration{far, near}, want: "a"},
		"near if all are full": {
			loads: [2]Load{{CPUPercent: 91}, {CPUPercent: 99}}, roundTrips: [2]time.Duration{far, near}, want: "b",
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := stateWith(origin("a"), origin("b"))
			load(s, "a", c.streams[0])
			load(s, "b", c.streams[1])
			q := Query{
				Stream: named("s"), Load: func(id OriginID) Load { return c.loads[id[0]-'a'] },
				RoundTrips: map[OriginID]time.Duration{"a": c.roundTrips[0], "b": c.roundTrips[1]},
			}
			if got := choose(t, c.policy, s, q); got != c.want {
				t.Errorf("Choose = %q; want %q\n%+v", got, c.want, c.policy.Explain(s, q).Candidates)
			}
		})
	}
}

func TestSlowStartHoldsBackOnlyNewStreams(t *testing.T) {
	p := Policy{SlowStart: time.Minute}
	s := stateWith(origin("leaving"), origin("old"))
	load(s, "leaving", 1)
	load(s, "old", 3)
	s.Apply(s.Index()+1, epoch.Add(time.Hour), PutOrigin{Origin: origin("new")}, Drain{ID: "leaving"})
	q := Query{Stream: named("s"), Now: epoch.Add(time.Hour)}
	if got := choose(t, p, s, q); got != "old" {
		t.Errorf("a new stream goes to %s", got)
	}
	q.Running = func(Stream) (Usage, bool) { return Usage{}, true }
	if got := choose(t, p, s, q); got != "new" {
		t.Errorf("a stream whose origin has restarted goes to %s", got)
	}
}
