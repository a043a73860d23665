//go:build full

package bench

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/test/kit/waittest"
)

const million = 1_000_000

// atRest returns a process's memory once it has stopped shrinking: Go
// returns free memory to the system a little at a time.
func (p *process) atRest(tb testing.TB) (m Memory) {
	tb.Helper()
	const settled = 5 * time.Second
	for least := time.Now(); time.Since(least) < settled; time.Sleep(time.Second) {
		var now Memory
		p.call(tb, "Memory", None{}, &now)
		if m.Resident == 0 || now.Resident < m.Resident-m.Resident/100 {
			m = now
			least = time.Now()
		}
	}
	return m
}

// millionStreams measures three peers with a million streams.
func millionStreams(b *testing.B, r *report) {
	t := start(b, roleBatched, originCount)
	leader, followers := t.byRole(b)
	var empty Memory
	for _, p := range t {
		var m Memory
		p.call(b, "Memory", None{}, &m)
		empty.Heap = max(empty.Heap, m.Heap)
		empty.Resident = max(empty.Resident, m.Resident)
	}
	began := time.Now()
	leader.call(b, "Fill", Range{Prefix: "million", Count: million}, &None{})
	b.Logf("a million placed in %v", time.Since(began))
	for _, p := range followers {
		waittest.Within(b, 2*time.Minute, p.options.Name+" knows a million", func() bool {
			var known int
			p.call(b, "Count", Range{Prefix: "million", Count: million}, &known)
			return known == million
		})
	}
	var full Memory
	for _, p := range t {
		m := p.atRest(b)
		b.Logf("%s: %+v", p.options.Name, m)
		full.Heap = max(full.Heap, m.Heap)
		full.Resident = max(full.Resident, m.Resident)
	}
	r.add(figure{
		what:     "a million streams, memory of a peer",
		measured: fmt.Sprintf("%d MB live, %d MB of the process", full.Heap>>20, full.Resident>>20),
		wanted:   "<= 250 MB live", met: full.Heap <= 250<<20,
	})
	var hot HotResult
	followers[0].call(b, "Hot", Request{Prefix: "million", Number: 4711}, &hot)
	r.add(figure{
		what: "hot lookup among a million streams", measured: fmt.Sprintf("%d ns, %.0f allocations", hot.Took.Nanoseconds(), hot.Allocations),
		wanted: "<= 1000 ns, 0", met: hot.Took <= time.Microsecond && hot.Allocations == 0,
	})
	r.add(figure{
		what: "acquire and release of one more session", measured: fmt.Sprintf("%d ns, %.0f allocations", hot.Session.Nanoseconds(), hot.SessionAllocs),
	})
	file := filepath.Join(b.TempDir(), "snapshot")
	leader.call(b, "Snapshot", file, &None{})
	snapshots(b, r, file)
}

// Snapshot saves the state to a file.
func (d *Drive) Snapshot(path string, _ *None) error {
	file, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = d.batched.peer.SaveSnapshot(file)
	if err != nil {
		return err
	}
	return file.Close()
}

// snapshots measures the size, restore time and pause of a snapshot.
func snapshots(b *testing.B, r *report, file string) {
	saved, err := os.ReadFile(file)
	if err != nil {
		b.Fatal(err)
	}
	r.add(figure{
		what: "snapshot of a million streams", measured: fmt.Sprintf("%.1f MB", float64(len(saved))/(1<<20)), wanted: "<= 50 MB",
		met: len(saved) <= 50<<20,
	})
	var state *fsm.State
	var restoring, pauses []time.Duration
	for range 3 {
		began := time.Now()
		state, err = fsm.Restore(bytes.NewReader(saved))
		if err != nil {
			b.Fatal(err)
		}
		restoring = append(restoring, time.Since(began))
	}
	r.add(within("restore of a million streams, median of 3", median(restoring), 2*time.Second))
	for range 100 {
		began := time.Now()
		s := state.Snapshot()
		pauses = append(pauses, time.Since(began))
		_ = s.Index()
	}
	f := within("pause for a snapshot, longest of 100", slices.Max(pauses), time.Millisecond)
	f.measured += " (p50 " + ms(median(pauses)) + ")"
	r.add(f)
}
