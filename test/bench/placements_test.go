//go:build full

package bench

import (
	"flag"
	"fmt"
	"path/filepath"
	"testing"
	"time"
)

var profiles = flag.String("profiles", "", "directory for CPU profiles of the peers")

const (
	rounds          = 3
	concurrency     = 2048    // callers at once
	concurrentCount = 100_000 // placements a round
	loneCount       = 100     // placements of a single caller a round
	originCount     = 10

	plainRaft = "plain Raft"
)

// placements measures both designs in turns, so that background load affects both.
func placements(b *testing.B, r *report) {
	designs := []string{roleBatched, rolePlain}
	clusters := map[string]trio{}
	for _, role := range designs {
		clusters[role] = start(b, role, originCount)
	}

	rate := comparison{what: fmt.Sprintf("%d callers", concurrency), unit: "placements a second", more: true, wanted: []target{{2, plainRaft}}}
	atLeader := comparison{what: "one caller at the leader", unit: "median ms", wanted: []target{{limit: 2}}}
	atFollower := comparison{what: "one caller at a follower", unit: "median ms", wanted: atLeader.wanted}

	for round := range rounds {
		for _, role := range designs {
			column := map[string]string{roleBatched: relaySrsx, rolePlain: plainRaft}[role]
			leader, followers := clusters[role].byRole(b)

			result, cost := clusters[role].loadConcurrently(b, leader, round)
			rate.record(column, result.PerSecond())
			b.Logf("%s, round %d: a placement takes %v of CPU time at all peers together", column, round, cost)

			atLeader.record(column, leader.load(b, fmt.Sprint("alone", round), 1, loneCount).P50.Seconds()*1000)
			atFollower.record(column, followers[0].load(b, fmt.Sprint("from", round), 1, loneCount).P50.Seconds()*1000)
		}
	}

	c := r.table("new streams", plainRaft)
	c.add(rate)
	c.add(atLeader)
	c.add(atFollower)
}

// loadConcurrently places streams from many callers. cost is the cluster's CPU time per
// placement.
func (t trio) loadConcurrently(tb testing.TB, at *process, round int) (r Result, cost time.Duration) {
	tb.Helper()
	for _, p := range t {
		if *profiles != "" {
			p.call(tb, "Profile", filepath.Join(*profiles, fmt.Sprintf("%s-%s-%d.prof", p.role, p.options.Name, round)), &None{})
		}
	}
	before := t.processor(tb)
	r = at.load(tb, fmt.Sprintf("crowd%d", round), concurrency, concurrentCount)
	cost = (t.processor(tb) - before) / concurrentCount
	for _, p := range t {
		if *profiles != "" {
			p.call(tb, "Profile", "", &None{})
		}
	}
	return r, cost
}

func (t trio) processor(tb testing.TB) (sum time.Duration) {
	tb.Helper()
	for _, p := range t {
		var used time.Duration
		p.call(tb, "Processor", None{}, &used)
		sum += used
	}
	return sum
}

// load places streams at the process.
func (p *process) load(tb testing.TB, prefix string, callers, count int) (r Result) {
	tb.Helper()
	p.call(tb, "Load", Load{Prefix: prefix, Count: count, Callers: callers}, &r)
	return r
}
