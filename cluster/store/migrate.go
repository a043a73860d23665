package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm/wire"
)

// Earlier releases wrote the newest entries to a write-ahead file before bolt. The file is a
// sequence of numbered writes, followed by stale or zeroed sectors. Each write starts a sector:
//
//	CRC-32C of the rest, 4 bytes | write number, 8 | final flag and length, 2 | data, 498
//
// All integers are big endian. A sector is written atomically, so a bad checksum means damage. A
// last write with missing sectors was torn by a power loss and was never acknowledged.
const (
	walFile = "raft.wal"
	walKey  = "SrsxWriteAhead" // this setting exists while the file is part of the log
	walSize = 4 << 20

	sectorSize  = 512
	sectorHead  = 14
	sectorFinal = 1 << 15 // marks the last sector of a write
)

// migrateWAL moves the entries of a write-ahead file into bolt and removes the file. After a crash
// at any step, this release and earlier ones can open the directory: both skip entries that bolt
// already has, and both ignore the file once the setting is gone.
func (s *Store) migrateWAL(path string) error {
	if next := maps.Clone(*s.settings.Load()); next[walKey] != nil {
		if err := s.importWAL(path); err != nil {
			return err
		}
		delete(next, walKey)
		if err := s.saveSettings(next); err != nil {
			return err
		}
	}
	return os.RemoveAll(path)
}

func (s *Store) importWAL(path string) error {
	content, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return damaged(path, errors.New("the file is missing"))
	}
	if err != nil {
		return err
	}
	last, err := s.disk.LastIndex()
	if err != nil {
		return err
	}
	data, err := joinWrites(content)
	if err != nil {
		return damaged(path, err)
	}
	entries, err := decodeEntries(data, last)
	if err != nil {
		return damaged(path, err)
	}
	return s.disk.StoreLogs(entries) // they are already sealed
}

// joinWrites returns the concatenated data of the complete writes in a write-ahead file.
func joinWrites(content []byte) ([]byte, error) {
	if len(content) != walSize {
		return nil, fmt.Errorf("%d bytes instead of %d", len(content), walSize)
	}
	next := binary.BigEndian.Uint64(content[4:])
	if next == 0 {
		return nil, errors.New("the first write is missing")
	}
	var data []byte
	complete := 0
	ended := false
	for i := range walSize / sectorSize {
		sector := content[i*sectorSize:][:sectorSize]
		number := binary.BigEndian.Uint64(sector[4:])
		flags := binary.BigEndian.Uint16(sector[12:])
		end := sectorHead + int(flags&^sectorFinal)
		switch {
		case [sectorSize]byte(sector) == [sectorSize]byte{}:
			ended = true
		case binary.BigEndian.Uint32(sector) != crc32.Checksum(sector[4:], castagnoli()) || end > sectorSize:
			return nil, fmt.Errorf("sector %d is corrupt", i)
		case number > next:
			return nil, fmt.Errorf("write %d is missing before write %d", next, number)
		case number < next || ended:
			ended = true
		default:
			data = append(data, sector[sectorHead:end]...)
			if flags&sectorFinal != 0 {
				complete = len(data)
				next++
			}
		}
	}
	return data[:complete], nil
}

// decodeEntries returns the entries that follow index last, which is 0 for an empty log.
func decodeEntries(data []byte, last uint64) ([]*raft.Log, error) {
	var entries []*raft.Log
	r := &wire.Reader{Rest: data}
	for len(r.Rest) > 0 {
		entry := readEntry(r)
		switch {
		case r.Failed:
			return nil, errors.New("truncated entry")
		case last == 0 || entry.Index == last+1:
			entries = append(entries, entry)
			last = entry.Index
		case entry.Index > last || len(entries) > 0:
			return nil, fmt.Errorf("entry %d follows %d", entry.Index, last)
		}
	}
	return entries, nil
}

// readEntry decodes index and term (uvarint), type (1 byte), Unix seconds (8), nanoseconds (4),
// extensions and data (length-prefixed).
func readEntry(r *wire.Reader) *raft.Log {
	entry := &raft.Log{Index: r.Uint(), Term: r.Uint(), Type: raft.LogType(r.Byte())}
	if at := r.Take(12); at != nil {
		entry.AppendedAt = time.Unix(int64(binary.BigEndian.Uint64(at)), int64(binary.BigEndian.Uint32(at[8:])))
	}
	entry.Extensions = r.Bytes()
	entry.Data = r.Bytes()
	return entry
}
