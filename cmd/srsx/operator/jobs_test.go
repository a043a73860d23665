package operator_test

import (
	"encoding/json"
	"path/filepath"
	"slices"
	"testing"

	"srsx/test/kit/agenttest"
	"srsx/test/kit/waittest"
)

type listedJob struct {
	Name      string
	Leader    bool
	Runs      int
	LastError string `json:"last_error"`
}

// awaitJob waits until a peer's debug bundle lists a job that matches.
func awaitJob(t *testing.T, p *agenttest.Peer, what string, matches func(listedJob) bool) {
	t.Helper()

	waittest.Eventually(t, "the bundle lists "+what, func() bool {
		path := filepath.Join(t.TempDir(), "bundle")
		p.MustRun(t, "debug", "-seconds", "0", "-output", path)

		var listed []listedJob
		if err := json.Unmarshal([]byte(unpack(t, path)["jobs.json"]), &listed); err != nil {
			t.Fatal(err)
		}

		return slices.ContainsFunc(listed, matches)
	})
}

// These tests are not parallel, because a process has one CPU profile at a time.

func TestDebugBundleListsJobs(t *testing.T) {
	p := agenttest.Start(t, agenttest.Options{Flags: []string{
		"-lb", "raft", "-bootstrap-expect", "1", "-cluster", "127.0.0.1:0", "-gossip", "127.0.0.1:0",
	}})

	for _, name := range []string{"raft.voters", "sessions.monitor"} {
		awaitJob(t, p, name, func(j listedJob) bool { return j.Name == name && j.Runs > 0 })
	}
	awaitJob(t, p, "a leader's job", func(j listedJob) bool { return j.Leader })
}
