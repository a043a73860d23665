package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// ahead is raft-boltdb behind a write-ahead file. bbolt syncs twice for each
// transaction, and writes pages of a tree; the file takes one sync and little
// more than the entries. They go to bolt thousands at a time, when the file is
// full, and are read from memory until then.
type ahead struct {
	*boltDisk

	writing sync.Mutex // held over the whole of a change: raft makes them from two goroutines
	file    *wal

	mu   sync.RWMutex // guards tail
	tail []*raft.Log  // what the file has and bolt has not, without a gap behind bolt's last
}

// walKey is the setting that says that there is a write-ahead file.
const walKey = "SrsxWriteAhead"

// openAhead opens the write-ahead file at path beside a log whose last entry is
// the last of bolt.
func openAhead(path string, bolt *boltDisk) (*ahead, error) {
	file, writes, err := openWAL(path)
	if err != nil {
		return nil, err
	}
	a := &ahead{boltDisk: bolt, file: file}
	last, err := bolt.LastIndex()
	for _, write := range writes {
		var entries []*raft.Log
		if err == nil {
			entries, err = readEntries(write)
		}
		for _, l := range entries {
			if l.Index <= last && len(a.tail) == 0 {
				continue // bolt has it: the next lap could not begin
			}
			if last != 0 && l.Index != last+1 {
				return nil, errors.Join(damaged(path, fmt.Errorf("entry %d follows %d", l.Index, last)), file.close())
			}
			a.tail, last = append(a.tail, l), l.Index
		}
	}
	if err != nil {
		return nil, errors.Join(damaged(path, err), file.close())
	}
	return a, nil
}

// StoreLogs makes entries durable, all or none.
func (a *ahead) StoreLogs(logs []*raft.Log) error {
	if len(logs) == 0 {
		return nil
	}
	a.writing.Lock()
	defer a.writing.Unlock()
	last, err := a.LastIndex()
	if err != nil {
		return err
	}
	if last == 0 || logs[0].Index == last+1 {
		if err = a.append(logs); !errors.Is(err, errNoRoom) {
			return err
		}
	}
	// They replace others, or are more than the file can hold.
	if err = a.settle(); err != nil {
		return err
	}
	return a.boltDisk.StoreLogs(logs)
}

// append adds entries to the tail, in the next lap if this one has no room.
func (a *ahead) append(logs []*raft.Log) error {
	data := encodeEntries(logs)
	err := a.file.append(data)
	if errors.Is(err, errNoRoom) {
		if err = a.settle(); err == nil {
			err = a.file.append(data)
		}
	}
	if err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.tail = append(a.tail, logs...)
	return nil
}

// StoreLog stores one entry as StoreLogs does.
func (a *ahead) StoreLog(l *raft.Log) error { return a.StoreLogs([]*raft.Log{l}) }

// DeleteRange removes entries.
func (a *ahead) DeleteRange(lowest, highest uint64) error {
	a.writing.Lock()
	defer a.writing.Unlock()
	last, err := a.LastIndex()
	if err != nil {
		return err
	}
	// What goes from the end must not come back from the file. The file may have
	// what bolt has, too: power may have failed before the next lap began.
	fromEnd := highest >= last && !a.file.empty()
	if fromEnd || len(a.tail) > 0 && highest >= a.tail[0].Index {
		if err := a.settle(); err != nil {
			return err
		}
	}
	return a.boltDisk.DeleteRange(lowest, highest)
}

// settle stores in bolt what only the file has, and begins its next lap. The
// owner of writing calls it.
func (a *ahead) settle() error {
	if len(a.tail) > 0 {
		if err := a.boltDisk.StoreLogs(a.tail); err != nil {
			return err
		}
		a.mu.Lock()
		a.tail = nil
		a.mu.Unlock()
	}
	return a.file.clear()
}

// GetLog reads an entry, whose slices are shared with other readers.
func (a *ahead) GetLog(index uint64, l *raft.Log) error {
	a.mu.RLock()
	if len(a.tail) > 0 && index >= a.tail[0].Index {
		defer a.mu.RUnlock()
		if index -= a.tail[0].Index; index >= uint64(len(a.tail)) {
			return raft.ErrLogNotFound
		}
		*l = *a.tail[index]
		return nil
	}
	a.mu.RUnlock()
	return a.boltDisk.GetLog(index, l)
}

// FirstIndex returns the index of the oldest entry, 0 when there is none.
func (a *ahead) FirstIndex() (uint64, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	first, err := a.boltDisk.FirstIndex()
	if first == 0 && err == nil && len(a.tail) > 0 {
		first = a.tail[0].Index
	}
	return first, err
}

// LastIndex returns the index of the newest entry, 0 when there is none.
func (a *ahead) LastIndex() (uint64, error) {
	a.mu.RLock()
	defer a.mu.RUnlock()
	if n := len(a.tail); n > 0 {
		return a.tail[n-1].Index, nil
	}
	return a.boltDisk.LastIndex()
}

// Close closes both files. What is ahead of bolt stays so.
func (a *ahead) Close() error {
	a.writing.Lock()
	defer a.writing.Unlock()
	return errors.Join(a.file.close(), a.boltDisk.Close())
}

// An entry in the write-ahead file:
//
//	index, term: uvarint | type: byte | when it was appended, Unix time: 8 bytes, and nanoseconds: 4 |
//	extensions and data, each behind its length: uvarint

func encodeEntries(logs []*raft.Log) []byte {
	const head = 48 // bytes, at most
	size := 0
	for _, l := range logs {
		size += len(l.Data) + len(l.Extensions) + head
	}
	b := make([]byte, 0, size)
	for _, l := range logs {
		b = binary.AppendUvarint(binary.AppendUvarint(b, l.Index), l.Term)
		b = append(b, byte(l.Type))
		b = binary.BigEndian.AppendUint64(b, uint64(l.AppendedAt.Unix()))       //nolint:gosec // all bits come back
		b = binary.BigEndian.AppendUint32(b, uint32(l.AppendedAt.Nanosecond())) //nolint:gosec // below a billion
		for _, field := range [][]byte{l.Extensions, l.Data} {
			b = append(binary.AppendUvarint(b, uint64(len(field))), field...)
		}
	}
	return b
}

func readEntries(b []byte) ([]*raft.Log, error) {
	var logs []*raft.Log
	for len(b) > 0 {
		l := &raft.Log{}
		var n int
		for _, number := range []*uint64{&l.Index, &l.Term} {
			if *number, n = binary.Uvarint(b); n <= 0 {
				return nil, errEntryCut
			}
			b = b[n:]
		}
		if len(b) < 13 {
			return nil, errEntryCut
		}
		l.Type = raft.LogType(b[0])
		l.AppendedAt = time.Unix(int64(binary.BigEndian.Uint64(b[1:])), int64(binary.BigEndian.Uint32(b[9:]))) //nolint:gosec // as it was
		b = b[13:]
		var ok bool
		for _, field := range []*[]byte{&l.Extensions, &l.Data} {
			if *field, b, ok = cutField(b); !ok {
				return nil, errEntryCut
			}
		}
		logs = append(logs, l)
	}
	return logs, nil
}

var errEntryCut = errors.New("an entry is cut off")
