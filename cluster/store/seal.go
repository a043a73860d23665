package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/hashicorp/raft"
)

// A seal is a trailer in the Extensions of every entry on disk, big endian:
//
//	original extensions | commit index, 8 bytes | CRC-32C, 4 bytes | version, 1 byte
//
// The checksum covers all fields of the entry and the commit index. The seal never leaves the
// store.
const (
	sealSize    = 13
	sealVersion = 1
)

// seal returns a sealed copy, because raft's replication reads l concurrently.
func seal(l *raft.Log, commit uint64) *raft.Log {
	sealed := *l
	extensions := make([]byte, len(l.Extensions), len(l.Extensions)+sealSize)
	copy(extensions, l.Extensions)
	extensions = binary.BigEndian.AppendUint64(extensions, commit)
	extensions = binary.BigEndian.AppendUint32(extensions, entryChecksum(l, commit))
	extensions = append(extensions, sealVersion)
	sealed.Extensions = extensions
	return &sealed
}

// unseal verifies and removes the seal and returns its commit index. Empty Extensions become nil.
func unseal(l *raft.Log) (commit uint64, err error) {
	own := len(l.Extensions) - sealSize
	if own < 0 {
		return 0, errors.New("seal is missing")
	}
	tail := l.Extensions[own:]
	if version := tail[sealSize-1]; version != sealVersion {
		return 0, fmt.Errorf("seal has version %d, not %d", version, sealVersion)
	}
	commit = binary.BigEndian.Uint64(tail)
	l.Extensions = l.Extensions[:own:own]
	if own == 0 {
		l.Extensions = nil
	}
	if binary.BigEndian.Uint32(tail[8:]) != entryChecksum(l, commit) {
		return 0, errors.New("checksum mismatch")
	}
	return commit, nil
}

func entryChecksum(l *raft.Log, commit uint64) uint32 {
	head := make([]byte, 0, 64)
	head = binary.BigEndian.AppendUint64(head, l.Index)
	head = binary.BigEndian.AppendUint64(head, l.Term)
	head = append(head, byte(l.Type))
	head = binary.BigEndian.AppendUint64(head, uint64(l.AppendedAt.Unix()))
	head = binary.BigEndian.AppendUint32(head, uint32(l.AppendedAt.Nanosecond()))
	head = binary.BigEndian.AppendUint64(head, commit)
	head = binary.BigEndian.AppendUint64(head, uint64(len(l.Extensions))) // says where Data begins
	sum := crc32.Update(0, castagnoli(), head)
	sum = crc32.Update(sum, castagnoli(), l.Extensions)
	return crc32.Update(sum, castagnoli(), l.Data)
}

// castagnoli is cheap: package crc32 builds the table only once.
func castagnoli() *crc32.Table { return crc32.MakeTable(crc32.Castagnoli) }
