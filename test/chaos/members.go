//go:build linux

package chaos

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/test/kit/peertest"
	"srsx/test/kit/waittest"
)

// TransferLeadership transfers leadership every second.
func TransferLeadership() Nemesis {
	return Nemesis{Name: "transfers of leadership", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		return inBackground(tb, func(ctx context.Context) {
			pace := time.NewTicker(time.Second)
			defer pace.Stop()
			for i := 0; ; i++ {
				// The request may fail while there is no leader.
				_, _, _ = f.peer(i%fleetSize).Try(ctx, http.MethodPost, "/api/v1/raft/transfer-leader", struct{}{})
				select {
				case <-ctx.Done():
					return
				case <-pace.C:
				}
			}
		})
	}}
}

// Replace removes the leader, then a follower, and starts a new peer for each. Replicas must take both votes.
// A new leader watches them for 2 s first, and no further fault is survived until then.
func Replace() Nemesis {
	return Nemesis{Name: "leave and join", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		for _, i := range f.voters(tb)[:2] {
			f.markHarmed(i)
			f.markAway(i)
			f.mustPost(tb, i, "/api/v1/cluster/leave", struct{}{})
			f.awaitExit(tb, i)
			f.startFresh(tb, i)
		}

		f.expect(waitTimeout, "three vote again", func() bool { return len(f.voters(tb)) == 3 })

		return func() {}
	}}
}

// ReplaceDead kills a voter and replaces it with a peer that has no data.
func ReplaceDead() Nemesis {
	return Nemesis{Name: "a dead peer is replaced", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		voters := f.voters(tb)
		lost := voters[1]
		f.markHarmed(lost)
		f.markAway(lost)
		f.peer(lost).Kill()
		f.mustPost(tb, voters[0], "/api/v1/cluster/force-leave", map[string]string{"node": f.peer(lost).Node})
		f.startFresh(tb, lost)
		return func() {}
	}}
}

// startFresh replaces a removed peer with one that has no data.
func (f *Fleet) startFresh(tb testing.TB, i int) {
	tb.Helper()
	f.replace(i, f.cluster.Start(tb, f.options(i, f.dataDir(tb, i))))
	f.awaitConverged()
}

// ScaleIn grows the cluster until five vote, and stops all but three peers. The cluster must then
// survive the failure of one more.
func ScaleIn() Nemesis {
	return Nemesis{Name: "scaling out and in", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		staying := f.voters(tb)
		countVoters := func() (n int) {
			for _, m := range f.members(staying[0]) {
				if m.Leader || m.Role == "voter" {
					n++
				}
			}
			return n
		}
		var added []*peertest.Peer
		for _, name := range []string{"added1", "added2"} {
			added = append(added, f.cluster.Start(tb, peertest.Options{Binary: f.binary, Node: name, Host: f.lan.Host(tb), NotReady: true}))
		}
		f.expect(waitTimeout, "five of seven vote", func() bool { return countVoters() == 5 && len(f.members(staying[0])) == 7 })
		for _, p := range added {
			p.Kill()
		}
		restartOthers := f.kill(tb, slices.DeleteFunc(f.present(), func(i int) bool { return slices.Contains(staying, i) })...)
		f.expect(waitTimeout, "three vote again", func() bool { return countVoters() == 3 })
		restartThird := f.kill(tb, staying[2])
		return func() {
			restartThird()
			restartOthers()
			for _, p := range added {
				f.mustPost(tb, staying[0], "/api/v1/cluster/force-leave", map[string]string{"node": p.Node})
			}
		}
	}}
}

// CloneVoter starts a copy of a running voter's data directory on another host, and starts it again while
// the voter restarts.
func CloneVoter() Nemesis {
	return Nemesis{Name: "a voter is cloned", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		i := f.voters(tb)[1]
		dir := filepath.Join(tb.TempDir(), "data")
		resume := f.pause(i) // as for a snapshot of its disk
		err := os.CopyFS(dir, os.DirFS(f.peer(i).DataDir))
		resume()
		if err != nil {
			tb.Fatal(err)
		}
		host := f.lan.Host(tb)
		runClone := func() {
			clone := peertest.Start(tb, peertest.Options{
				Binary: f.binary, Node: f.peer(i).Node, Host: host, DataDir: dir, Flags: []string{"-retry-join", seeds}, NotReady: true,
				Env: []string{peertest.ClusterKey},
			})
			if clone.Code(tb, waitTimeout) == 0 || !strings.Contains(clone.Output(), "is a copy") {
				f.violated("the clone was not told: %s", clone.Output())
			}
		}
		runClone()
		restart := f.kill(tb, i)
		runClone()
		return restart
	}}
}

// mustPost retries an operator's request until it succeeds, since there may be no leader yet.
func (f *Fleet) mustPost(tb testing.TB, i int, path string, body any) {
	tb.Helper()
	var last string
	done := waittest.Poll(waitTimeout, func() bool {
		status, text, err := f.peer(i).Try(tb.Context(), http.MethodPost, path, body)
		last = fmt.Sprintf("%d %s, %v", status, text, err)
		return err == nil && status == http.StatusOK
	})
	if !done {
		tb.Fatalf("%s at %s = %s", path, f.peer(i).Node, last)
	}
}

// ChangeAddress restarts the leader with a new IP address.
func ChangeAddress() Nemesis {
	return Nemesis{Name: "change of address", Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		i := f.leader(tb)
		f.markHarmed(i)
		f.markAway(i)
		f.signal(i, syscall.SIGTERM)
		f.awaitExit(tb, i)
		f.hosts[i].Move(tb)
		f.nameSeeds(tb)
		f.restart(tb, i)
		return func() {}
	}}
}

// InstallSnapshot isolates a follower until the entries it missed are compacted. Its sessions
// continue.
func InstallSnapshot() Nemesis {
	return Nemesis{Name: "a snapshot is installed", Setup: Setup{ShortLogs: true}, Duration: time.Second, Inject: func(tb testing.TB, f *Fleet) func() {
		tb.Helper()
		const enough = 1500 // entries: a snapshot comes within 256 and a second, and leaves 512 in the log
		voters := f.voters(tb)
		leader := voters[0]
		behind := voters[1]
		installed := func() int { return strings.Count(f.peer(behind).Output(), "a snapshot has replaced the state") }
		before := installed()
		f.markAway(behind)
		f.hosts[behind].Cut(tb, f.others(behind)...)
		missed := f.fetchState(tb, leader).Index()
		stop := f.growLog(tb, leader)
		waittest.Within(tb, waitTimeout, "the log has moved on", func() bool {
			pause(tb, time.Second)
			return f.fetchState(tb, leader).Index() > missed+enough
		})
		stop()
		return func() {
			f.heal(tb)
			waittest.Within(tb, waitTimeout, "a snapshot is installed", func() bool { return installed() > before })
		}
	}}
}

// growLog appends log entries through a peer until stop is called.
func (f *Fleet) growLog(tb testing.TB, peer int) (stop func()) {
	tb.Helper()
	var writing []func(context.Context)
	for origin := range f.steady {
		writing = append(writing, f.reweigh(peer, origin))
	}
	return inBackground(tb, writing...)
}

// reweigh toggles an origin's weight in a loop. Each change is one log entry.
func (f *Fleet) reweigh(peer, origin int) func(context.Context) {
	return func(ctx context.Context) {
		transport := &http.Transport{DialContext: f.hosts[peer].DialContext}
		defer transport.CloseIdleConnections()
		url := "http://127.0.0.1:12025/api/v1/origins/" + f.steady[origin].Server() + "/weight"
		for weight := 100; ctx.Err() == nil; weight = 201 - weight {
			body := strings.NewReader(fmt.Sprintf(`{"weight":%d}`, weight))
			request, err := http.NewRequestWithContext(ctx, http.MethodPut, url, body)
			if err != nil {
				return
			}
			request.Header.Set("Content-Type", "application/json")
			if response, err := transport.RoundTrip(request); err == nil {
				_, _ = io.Copy(io.Discard, response.Body)
				_ = response.Body.Close()
			}
		}
	}
}

// fetchState returns the state of peer i, retrying until it answers.
func (f *Fleet) fetchState(tb testing.TB, i int) *fsm.State {
	tb.Helper()
	var s *fsm.State
	waittest.Within(tb, waitTimeout, f.peer(i).Node+" shows its state", func() bool {
		var err error
		s, err = fetchState(tb.Context(), f.peer(i))
		return err == nil
	})
	return s
}
