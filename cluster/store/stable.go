package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"srsx/fsm/wire"
)

// settings is raft's stable store: term and vote. It is one record with one checksum, so that a
// missing key is detected as well as a wrong value.
type settings map[string][]byte

const settingsKey = "settings"

// ErrKeyNotFound means that a key was never set. Raft matches its text.
var ErrKeyNotFound = raftboltdb.ErrKeyNotFound

// Set stores a value and returns when it is durable.
func (s *Store) Set(key, value []byte) error {
	s.settingMu.Lock()
	defer s.settingMu.Unlock()
	next := maps.Clone(*s.settings.Load())
	next[string(key)] = bytes.Clone(value)
	if err := s.saveSettings(next); err != nil {
		return fmt.Errorf("store %s in %s: %w", key, s.path, err)
	}
	return nil
}

// Get returns a copy of a value, or [ErrKeyNotFound].
func (s *Store) Get(key []byte) ([]byte, error) {
	value, ok := (*s.settings.Load())[string(key)]
	if !ok {
		return nil, ErrKeyNotFound
	}
	return append([]byte{}, value...), nil
}

// SetUint64 stores a number as 8 bytes, big endian.
func (s *Store) SetUint64(key []byte, value uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, value))
}

// GetUint64 returns a number, or [ErrKeyNotFound].
func (s *Store) GetUint64(key []byte) (uint64, error) {
	value, err := s.Get(key)
	if err != nil {
		return 0, err
	}
	if len(value) != 8 {
		return 0, fmt.Errorf("%s in %s has %d bytes, not 8", key, s.path, len(value))
	}
	return binary.BigEndian.Uint64(value), nil
}

func (s *Store) loadSettings() error {
	record, err := s.disk.Get([]byte(settingsKey))
	if err != nil {
		return err
	}
	loaded, err := decodeSettings(record)
	if err != nil {
		return err
	}
	s.settings.Store(&loaded)
	return nil
}

func (s *Store) saveSettings(next settings) error {
	if err := s.watched.Set([]byte(settingsKey), next.encode()); err != nil {
		return err
	}
	s.settings.Store(&next)
	return nil
}

// encode writes the sorted keys and their values, each prefixed by a uvarint length, then a
// big-endian CRC-32C.
func (v settings) encode() []byte {
	var record []byte
	for _, key := range slices.Sorted(maps.Keys(v)) {
		record = wire.AppendBytes(wire.AppendBytes(record, key), v[key])
	}
	return binary.BigEndian.AppendUint32(record, crc32.Checksum(record, castagnoli()))
}

func decodeSettings(record []byte) (settings, error) {
	end := len(record) - crc32.Size
	if end < 0 {
		return nil, errors.New("truncated record")
	}
	rest := record[:end]
	if binary.BigEndian.Uint32(record[end:]) != crc32.Checksum(rest, castagnoli()) {
		return nil, errors.New("checksum mismatch")
	}
	v := make(settings)
	r := wire.Reader{Rest: rest}
	for len(r.Rest) > 0 {
		key := r.Text()
		v[key] = bytes.Clone(r.Bytes())
	}
	if r.Failed {
		return nil, errors.New("truncated key or value")
	}
	return v, nil
}
