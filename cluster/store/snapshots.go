package store

import (
	"bytes"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"srsx/cluster/internal/durable"
)

const retainSnapshots = 2

// snapshots adds checksums and file names in errors to raft's file snapshot store.
type snapshots struct {
	*raft.FileSnapshotStore
	dir string
}

// openSnapshots also removes unfinished snapshots, which raft would leave forever.
func openSnapshots(dir string, logger hclog.Logger) (*snapshots, error) {
	files, err := raft.NewFileSnapshotStoreWithLogger(dir, retainSnapshots, logger)
	if err != nil {
		return nil, fmt.Errorf("open snapshots in %s: %w", dir, err)
	}
	s := &snapshots{FileSnapshotStore: files, dir: filepath.Join(dir, "snapshots")}
	unfinished, err := filepath.Glob(filepath.Join(s.dir, "*.tmp"))
	if err != nil {
		return nil, fmt.Errorf("look for unfinished snapshots: %w", err)
	}
	for _, path := range unfinished {
		if err := os.RemoveAll(path); err != nil {
			return nil, fmt.Errorf("remove unfinished snapshot: %w", err)
		}
	}
	return s, nil
}

// A snapshot's metadata lists the members, but raft does not checksum it. We write the checksum
// last, so it may be missing after a power loss.
const (
	metaFile         = "meta.json"
	metaChecksumFile = "meta.crc"
)

func (s *snapshots) Create(version raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, transport raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.FileSnapshotStore.Create(version, index, term, members, membersIndex, transport)
	if err != nil {
		return nil, err
	}
	return &snapshotSink{SnapshotSink: sink, dir: filepath.Join(s.dir, sink.ID())}, nil
}

// snapshotSink writes the checksum of the metadata on Close.
type snapshotSink struct {
	raft.SnapshotSink
	dir    string
	closed bool // raft calls Close twice
}

func (s *snapshotSink) Close() error {
	if s.closed {
		return nil
	}
	s.closed = true
	if err := s.SnapshotSink.Close(); err != nil {
		return err
	}
	sum, err := fileChecksum(filepath.Join(s.dir, metaFile))
	if err == nil {
		err = durable.WriteFile(filepath.Join(s.dir, metaChecksumFile), sum)
	}
	if err != nil {
		return fmt.Errorf("seal snapshot %s: %w", s.dir, err)
	}
	return nil
}

func (s *snapshotSink) Cancel() error {
	s.closed = true
	return s.SnapshotSink.Cancel()
}

func fileChecksum(path string) ([]byte, error) {
	content, err := os.ReadFile(path)
	return fmt.Appendf(nil, "%08x\n", crc32.Checksum(content, castagnoli())), err
}

func (s *snapshots) checkMeta(id string) error {
	sealed, err := os.ReadFile(filepath.Join(s.dir, id, metaChecksumFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	sum, readErr := fileChecksum(filepath.Join(s.dir, id, metaFile))
	err = errors.Join(err, readErr)
	if err == nil && !bytes.Equal(sum, sealed) {
		err = fmt.Errorf("%s does not match %s", metaFile, metaChecksumFile)
	}
	return err
}

// Open verifies the snapshot's checksums first. A mismatch is [ErrDamaged].
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	err := s.checkMeta(id)
	var meta *raft.SnapshotMeta
	var content io.ReadCloser
	if err == nil {
		meta, content, err = s.FileSnapshotStore.Open(id)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("snapshot %s is %w: %w", filepath.Join(s.dir, id), ErrDamaged, err)
	}
	return meta, content, nil
}

// snapshotScan summarizes the snapshots on disk. An index of 0 means none.
type snapshotScan struct {
	usable uint64  // index of the newest intact snapshot, from which raft starts
	newest uint64  // index of the newest snapshot, damaged or not
	faults []error // errors of the snapshots after usable
}

func (s snapshotScan) any() bool { return s.newest > 0 }

// scan finds the newest intact snapshot, as raft does. It fails if all snapshots are damaged.
func (s *snapshots) scan() (snapshotScan, error) {
	entries, err := os.ReadDir(s.dir)
	if err != nil {
		return snapshotScan{}, fmt.Errorf("list snapshots: %w", err)
	}
	var found snapshotScan
	var newest string
	for _, entry := range entries {
		if index, ok := snapshotIndex(entry.Name()); ok && entry.IsDir() && index >= found.newest {
			found.newest = index
			newest = entry.Name()
		}
	}
	listed, err := s.List()
	if err != nil {
		return snapshotScan{}, fmt.Errorf("list snapshots in %s: %w", s.dir, err)
	}
	for _, meta := range listed {
		err := s.check(meta)
		if err == nil {
			found.usable = meta.Index
			break
		}
		found.faults = append(found.faults, err)
	}
	if found.usable < found.newest && len(found.faults) == 0 {
		// Raft silently skips a snapshot with unreadable metadata.
		found.faults = append(found.faults, fmt.Errorf("snapshot %s is %w: meta.json cannot be read", filepath.Join(s.dir, newest), ErrDamaged))
	}
	if found.any() && found.usable == 0 {
		return snapshotScan{}, damaged(s.dir, errors.Join(found.faults...))
	}
	return found, nil
}

// check verifies a snapshot. It compares the metadata with the directory name too, in case the
// checksum file is missing.
func (s *snapshots) check(meta *raft.SnapshotMeta) error {
	if !strings.HasPrefix(meta.ID, fmt.Sprintf("%d-%d-", meta.Term, meta.Index)) {
		return fmt.Errorf("snapshot %s is %w: metadata names entry %d of term %d",
			filepath.Join(s.dir, meta.ID), ErrDamaged, meta.Index, meta.Term)
	}
	_, content, err := s.Open(meta.ID)
	if err != nil {
		return err
	}
	return content.Close()
}

// snapshotIndex parses raft's directory name, term-index-milliseconds.
func snapshotIndex(name string) (uint64, bool) {
	var term, index, made uint64
	if n, err := fmt.Sscanf(name, "%d-%d-%d", &term, &index, &made); err != nil || n != 3 {
		return 0, false
	}
	return index, !strings.Contains(name, ".")
}

// checkLog verifies that the log continues the usable snapshot and covers any newer, damaged one.
// Otherwise raft would panic on the missing entries or silently lose them.
func (s snapshotScan) checkLog(first, last uint64, path string) error {
	reachesBack := last > 0 && first <= s.usable+1
	coversNewest := reachesBack && last >= s.newest
	switch {
	case last > 0 && !reachesBack:
		return damaged(path, errors.Join(append([]error{
			fmt.Errorf("it begins with entry %d, but the newest snapshot that can be used ends with %d", first, s.usable),
		}, s.faults...)...))
	case s.newest > s.usable && !coversNewest:
		return damaged(path, errors.Join(append([]error{
			fmt.Errorf("it ends with entry %d, but a damaged snapshot ended with %d", last, s.newest),
		}, s.faults...)...))
	}
	return nil
}
