package store

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"srsx/test/kit/disktest"
)

func TestUnfinishedSnapshotIsRemoved(t *testing.T) {
	dir := t.TempDir()
	half := filepath.Join(dir, "snapshots", "2-18-1700000000000.tmp")
	if err := os.MkdirAll(half, 0o700); err != nil {
		t.Fatal(err)
	}
	open(t, dir)
	if _, err := os.Stat(half); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat of the unfinished snapshot = %v; want it gone", err)
	}
}

func TestOpeningADamagedSnapshotNamesIt(t *testing.T) {
	s := open(t, t.TempDir())
	id := takeSnapshot(t, s, 7, "content")
	path := filepath.Join(filepath.Dir(s.path), "snapshots", id)
	if err := os.Truncate(filepath.Join(path, "state.bin"), 3); err != nil {
		t.Fatal(err)
	}
	_, _, err := s.Snapshots().Open(id)
	if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), path) {
		t.Errorf("Open = %v; want %v and %s", err, ErrDamaged, path)
	}
}

// Raft would not notice these losses. It would start with less data and vote.
func TestMissingFilesAreRefused(t *testing.T) {
	for name, c := range map[string]struct {
		damage func(t *testing.T, dir, older, newer string) error
		names  []string
	}{
		"the log is gone": {
			func(_ *testing.T, dir, _, _ string) error { return os.Remove(filepath.Join(dir, logFile)) },
			[]string{logFile, "missing"},
		},
		"the log is empty": {
			func(_ *testing.T, dir, _, _ string) error { return os.Truncate(filepath.Join(dir, logFile), 0) },
			[]string{logFile},
		},
		"the snapshots are gone": {
			func(_ *testing.T, dir, _, _ string) error { return os.RemoveAll(filepath.Join(dir, "snapshots")) },
			[]string{logFile, "begins with entry 15", "ends with 0"},
		},
		"both snapshots are cut short": {
			func(_ *testing.T, _, older, newer string) error {
				return errors.Join(os.Truncate(filepath.Join(older, "state.bin"), 0), os.Truncate(filepath.Join(newer, "state.bin"), 0))
			},
			[]string{"snapshots"},
		},
		"both metadata files are truncated": {
			func(_ *testing.T, _, older, newer string) error {
				return errors.Join(os.Truncate(filepath.Join(older, "meta.json"), 9), os.Truncate(filepath.Join(newer, "meta.json"), 9))
			},
			[]string{"snapshots", "meta.json"},
		},
		"the metadata is wrong": {
			func(t *testing.T, _, _, newer string) error {
				t.Helper()
				path := filepath.Join(newer, "meta.json")
				meta, err := os.ReadFile(path)
				if err != nil {
					return err
				}
				changed := bytes.Replace(meta, []byte(`"Index":20`), []byte(`"Index":70`), 1)
				if bytes.Equal(changed, meta) {
					t.Fatalf("no index in %s", meta)
				}
				return os.WriteFile(path, changed, 0o600)
			},
			[]string{"begins with entry 15", "metadata names entry 70"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			s := open(t, dir)
			mustStore(t, s, entries(1, 30, 10))
			older := takeSnapshot(t, s, 10, "older")
			newer := takeSnapshot(t, s, 20, "newer")
			if err := errors.Join(s.DeleteRange(1, 14), s.Close()); err != nil {
				t.Fatal(err)
			}
			if err := open(t, dir).Close(); err != nil { // still intact
				t.Fatal(err)
			}
			snapshots := filepath.Join(dir, "snapshots")
			if err := c.damage(t, dir, filepath.Join(snapshots, older), filepath.Join(snapshots, newer)); err != nil {
				t.Fatal(err)
			}
			requireDamage(t, dir, c.names...)
		})
	}
}

// An installed snapshot has taken the place of the log. Without it the peer
// would fall back behind what it has acknowledged.
func TestDamagedSnapshotWithoutALogIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	mustStore(t, s, entries(1, 30, 10))
	takeSnapshot(t, s, 10, "own")
	installed := takeSnapshot(t, s, 500, "installed")
	if err := errors.Join(s.DeleteRange(1, 30), s.Close()); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(filepath.Join(dir, "snapshots", installed, "state.bin"), 3); err != nil {
		t.Fatal(err)
	}
	requireDamage(t, dir, installed, "a damaged snapshot ended with 500")
}

// Raft would not start from here either, but would not say why.
func TestDamagedFirstSnapshotIsRefused(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	mustStore(t, s, entries(1, 30, 10))
	first := takeSnapshot(t, s, 10, "first")
	if err := errors.Join(s.Close(), os.Truncate(filepath.Join(dir, "snapshots", first, "state.bin"), 3)); err != nil {
		t.Fatal(err)
	}
	requireDamage(t, dir, first)
}

// After a bit flip in any byte of a snapshot, the store still offers an intact one.
func TestBitFlipsInSnapshotsAreDetected(t *testing.T) {
	dir := disktest.MemoryDir(t)
	s := open(t, dir)
	mustStore(t, s, entries(1, 30, 10))
	stored := map[string]string{takeSnapshot(t, s, 10, "older"): "older", takeSnapshot(t, s, 20, "newer"): "newer"}
	if err := errors.Join(s.DeleteRange(1, 5), s.Close()); err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(5, 6))
	refused := 0
	for id := range stored {
		for _, name := range []string{"state.bin", "meta.json", "meta.crc"} {
			path := filepath.Join(dir, "snapshots", id, name)
			content, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			for at := range content {
				flipped := bytes.Clone(content)
				flipped[at] ^= 1 << random.IntN(8)
				if err := os.WriteFile(path, flipped, 0o600); err != nil {
					t.Fatal(err)
				}
				if !opensIntact(t, dir, stored) {
					refused++
				}
			}
			if err := os.WriteFile(path, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if refused > 0 {
		t.Errorf("%d starts refused; want none: the other snapshot and the log have all there is", refused)
	}
}

// opensIntact reports whether the store opens. If so, it requires an intact snapshot.
func opensIntact(t *testing.T, dir string, stored map[string]string) bool {
	t.Helper()
	s, err := Open(dir, Options{})
	if err != nil {
		if !errors.Is(err, ErrDamaged) || !strings.Contains(err.Error(), "snapshots") || !strings.Contains(err.Error(), recoveryAdvice) {
			t.Errorf("Open = %v; want %v, the file and the advice", err, ErrDamaged)
		}
		return false
	}
	defer func() { _ = s.Close() }()
	list, err := s.Snapshots().List()
	if err != nil {
		t.Fatal(err)
	}
	for _, listed := range list {
		meta, source, err := s.Snapshots().Open(listed.ID)
		if err != nil {
			continue // as raft does
		}
		content, err := io.ReadAll(source)
		err = errors.Join(err, source.Close())
		if err != nil || string(content) != stored[meta.ID] || meta.Size != int64(len(content)) || len(meta.Configuration.Servers) > 0 {
			t.Errorf("snapshot %+v, %q, %v; want it as it was stored", meta, content, err)
		}
		return true
	}
	t.Error("no snapshot can be read, and the store opened")
	return true
}
