package peer

import (
	"archive/zip"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"srsx/fsm"
	"srsx/test/kit/waittest"
)

var update = flag.Bool("update", false, "keep what this version writes as test data")

// goldenDir has one zip file per version: a stopped peer's data directory and expected state.
const goldenDir = "testdata"

func TestDataOfEarlierVersionsIsRead(t *testing.T) {
	t.Parallel()
	if *update {
		writeGolden(t, filepath.Join(goldenDir, fmt.Sprintf("v%d.zip", fsm.BatchVersion)))
	}
	versions, err := filepath.Glob(filepath.Join(goldenDir, "v*.zip"))
	if err != nil || len(versions) < fsm.BatchVersion {
		t.Fatalf("data of %d versions, %v; want that of version %d and those before", len(versions), err, fsm.BatchVersion)
	}
	for _, version := range versions {
		all := t.TempDir()
		unpack(t, version, all)
		want, err := os.ReadFile(filepath.Join(all, "state"))
		if err != nil {
			t.Fatal(err)
		}
		p := start(t, "a", func(c *Config) {
			c.Multiplier = 1
			c.Dir = dataDir(t, filepath.Join(all, "data"))
		})
		waittest.Eventually(t, "it leads with the data of "+version, func() bool { return p.leading.reconciler.Load() != nil })
		if got := p.describe(); got != string(want) {
			t.Errorf("%s: state is\n%s\nwant\n%s", version, got, want)
		}
		place(t, p, "new")
	}
}

func unpack(t *testing.T, file, to string) {
	t.Helper()
	from, err := zip.OpenReader(file)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(os.CopyFS(to, from), from.Close()); err != nil {
		t.Fatal(err)
	}
}

// writeGolden archives the data directory of a peer with a snapshot and later log entries.
func writeGolden(t *testing.T, file string) {
	t.Helper()
	all := t.TempDir()
	from := filepath.Join(all, "data")
	p := start(t, "a", func(c *Config) {
		c.Expect = 1
		c.Dir = dataDir(t, from)
	})
	waittest.Eventually(t, "it has a name", func() bool { return p.clusterID() != "" })
	for _, name := range []string{"in the snapshot", "released", "moved", "forgotten"} {
		place(t, p, name)
	}
	if _, err := p.Propose(t.Context(), fsm.PutOrigin{Origin: fsm.Origin{ID: "o3"}}, fsm.Evacuate{ID: "o3"},
		fsm.MergeItem{Table: "t", Key: "in the snapshot", Value: "v", Revision: 1}); err != nil {
		t.Fatal(err)
	}
	if err := p.SnapshotNow(t.Context()); err != nil {
		t.Fatal(err)
	}
	place(t, p, "in the log")
	var released fsm.Placement
	p.View(func(s *fsm.State) { released, _ = s.Placement(stream("released")) })
	first := fsm.Incarnation{Server: "s", Service: "1"}
	other := fsm.Incarnation{Server: "s2", Service: "1"}
	holder := fsm.Holder{Peer: p.id, Epoch: 1}
	if _, err := p.Propose(t.Context(),
		fsm.PutOrigin{Origin: fsm.Origin{ID: "o2", Incarnation: other, IP: "10.0.0.2", Weight: 50}},
		fsm.Release{Stream: released.Stream, Generation: released.Generation, Holder: holder},
		fsm.Move{Stream: stream("moved"), To: "o2", Incarnation: other},
		fsm.Adopt{Stream: stream("found"), Origin: "o3"},
		fsm.Forget{Stream: stream("forgotten")},
		&fsm.WriteItems{Writes: []fsm.ItemWrite{{Table: "t", Key: "in the log", Value: "v", Revision: 2}}},
		fsm.Place{Stream: stream("together"), Origin: "o", Incarnation: first, Holder: holder, Publish: true},
		fsm.Place{Stream: stream("and elsewhere"), Origin: "o2", Incarnation: other, Holder: holder},
	); err != nil {
		t.Fatal(err)
	}
	state := p.describe()
	p.shutDown(t)
	for _, old := range []string{"lock", "peers"} {
		_ = os.Remove(filepath.Join(from, old))
	}
	if err := os.WriteFile(filepath.Join(all, "state"), []byte(state), 0o600); err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	pack := zip.NewWriter(&packed)
	if err := errors.Join(pack.AddFS(os.DirFS(all)), pack.Close(), os.WriteFile(file, packed.Bytes(), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// describe returns the peer's state as text.
func (r *testPeer) describe() string {
	var lines []string
	r.View(func(s *fsm.State) {
		c, _ := s.Cluster()
		lines = append(lines, fmt.Sprintf("cluster %s secret %x", c.ID, c.Secret))
		for _, o := range s.Origins() {
			lines = append(lines, fmt.Sprintf("origin %s of %v at %s weight %d is %s since %v", o.ID, o.Incarnation, o.IP, o.Weight, o.State, o.UpSince))
		}
		for item := range s.Tables().All() {
			lines = append(lines, fmt.Sprintf("item %v", item))
		}
		for p := range s.Placements() {
			lines = append(lines, fmt.Sprintf("placement %s on %s generation %d publishing %t holders %v idle %t",
				p.Stream, p.Origin, p.Generation, p.Publishing, p.Holders, !p.IdleSince.IsZero()))
		}
	})
	slices.Sort(lines)
	return strings.Join(lines, "\n") + "\n"
}
