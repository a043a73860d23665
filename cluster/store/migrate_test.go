package store

import (
	"archive/zip"
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"srsx/test/kit/disktest"
)

// The fixture is the directory of release 43150e2, copied while the store was open, as kill -9
// leaves it. Bolt has entries 1 to 100; its zeroed end is trimmed. The write-ahead file has 101 to
// 130 in three writes of five sectors, followed by stale sectors.
const (
	lastWriteStart = 11 * sectorSize
	lastWriteEnd   = 16 * sectorSize
)

func readFixture(tb testing.TB) (db, wal []byte) {
	tb.Helper()
	archive, err := zip.OpenReader("testdata/killed-with-wal.zip")
	if err != nil {
		tb.Fatal(err)
	}
	defer func() { _ = archive.Close() }()
	db, dbErr := fs.ReadFile(archive, logFile)
	wal, walErr := fs.ReadFile(archive, walFile)
	if err := errors.Join(dbErr, walErr); err != nil {
		tb.Fatal(err)
	}
	return db, wal
}

func oldDir(t *testing.T, db, wal []byte) string {
	t.Helper()
	dir := disktest.MemoryDir(t)
	if err := errors.Join(writeSparse(filepath.Join(dir, logFile), db), writeSparse(filepath.Join(dir, walFile), wal)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func requireMigrated(t *testing.T, s *Store, last uint64) {
	t.Helper()
	requireBounds(t, s, 1, last)
	requireLogs(t, s, entries(1, last, 200))
	requireCommit(t, s, last-10)
	term, _ := s.GetUint64([]byte("CurrentTerm"))
	if vote, _ := s.Get([]byte("LastVoteCand")); term != 7 || string(vote) != "peer-b" {
		t.Errorf("term %d, vote %q; want 7 and peer-b", term, vote)
	}
	// Without the setting, an earlier release creates a new file instead of reporting damage.
	if _, err := s.Get([]byte(walKey)); !errors.Is(err, ErrKeyNotFound) {
		t.Errorf("Get(%s) = %v; want ErrKeyNotFound", walKey, err)
	}
	if slices.Contains(readNames(t, filepath.Dir(s.path)), walFile) {
		t.Errorf("%s still exists", walFile)
	}
}

func TestWALOfAKilledPeerIsMigrated(t *testing.T) {
	db, wal := readFixture(t)
	s := open(t, oldDir(t, db, wal))
	requireMigrated(t, s, 130)
	requireMigrated(t, reopen(t, s), 130)
}

func TestInterruptedMigrationResumes(t *testing.T) {
	db, wal := readFixture(t)
	dir := oldDir(t, db, wal)
	s := open(t, dir)
	// A crash after the entries were stored.
	if err := errors.Join(s.Set([]byte(walKey), []byte{1}), writeSparse(filepath.Join(dir, walFile), wal)); err != nil {
		t.Fatal(err)
	}
	s = reopen(t, s)
	requireMigrated(t, s, 130)
	// A power loss brings the removed file back. It must not bring back deleted entries.
	if err := errors.Join(s.DeleteRange(121, 130), writeSparse(filepath.Join(dir, walFile), wal)); err != nil {
		t.Fatal(err)
	}
	requireMigrated(t, reopen(t, s), 120)
}

func TestMigrationDropsOnlyATornWrite(t *testing.T) {
	db, wal := readFixture(t)
	stale := wal[lastWriteEnd:][:sectorSize]
	for at := lastWriteStart; at < lastWriteEnd; at += sectorSize {
		for _, previous := range [][]byte{stale, make([]byte, sectorSize)} {
			torn := slices.Clone(wal)
			copy(torn[at:], previous)
			requireMigrated(t, open(t, oldDir(t, db, torn)), 120)
		}
	}
}

func TestDamagedWALIsRefused(t *testing.T) {
	db, wal := readFixture(t)
	for at := range lastWriteEnd {
		wal[at] ^= 1 << (at % 8)
		if _, err := joinWrites(wal); err == nil {
			t.Errorf("bit flip in byte %d was not detected", at)
		}
		wal[at] ^= 1 << (at % 8)
	}
	for _, length := range []int{0, 1, lastWriteEnd, walSize - 1} {
		requireDamage(t, oldDir(t, db, wal[:length]), walFile)
	}
	requireDamage(t, oldDir(t, db, make([]byte, walSize)), "first write is missing")
	for _, name := range []string{walFile, logFile} {
		dir := oldDir(t, db, wal)
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
		requireDamage(t, dir, name, "missing")
	}
	data, _ := joinWrites(wal)
	if _, err := decodeEntries(data, 99); err == nil {
		t.Error("a gap between bolt and the file was accepted")
	}
	clear(wal[2*sectorSize:][:sectorSize]) // the disk lost an acknowledged write
	requireDamage(t, oldDir(t, db, wal), "is missing before write")
}

func FuzzDecodeEntries(f *testing.F) {
	_, wal := readFixture(f)
	data, _ := joinWrites(wal)
	f.Add(data)
	f.Add([]byte{})
	f.Fuzz(func(t *testing.T, data []byte) {
		logs, _ := decodeEntries(data, 100)
		for i, l := range logs {
			if l.Index != uint64(101+i) {
				t.Fatalf("entry %d has index %d", i, l.Index)
			}
		}
	})
}

// A patched file yields an error or a prefix of the original data.
func FuzzJoinWrites(f *testing.F) {
	_, wal := readFixture(f)
	want, _ := joinWrites(wal)
	f.Add(uint16(0), []byte{})
	f.Add(uint16(lastWriteStart), make([]byte, sectorSize))
	f.Fuzz(func(t *testing.T, at uint16, patch []byte) {
		patched := slices.Clone(wal)
		copy(patched[at:], patch)
		if got, _ := joinWrites(patched); !bytes.HasPrefix(want, got) {
			t.Fatalf("joinWrites returned %d bytes that were never written", len(got))
		}
	})
}
