// Package durable writes small files atomically, such as a peer's identity and keys.
package durable

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
)

// WriteFile replaces the file at path with data, mode 0600. On success the data survives a power
// loss. A crash leaves the old file intact.
func WriteFile(path string, data []byte) error {
	return writeViaTemp(path, data, 0o600, os.Rename)
}

// CreateFile is like WriteFile but fails with [fs.ErrExist] if the file exists. It needs a file
// system with hard links.
func CreateFile(path string, data []byte, mode fs.FileMode) error {
	return writeViaTemp(path, data, mode, os.Link)
}

func writeViaTemp(path string, data []byte, mode fs.FileMode, publish func(from, to string) error) error {
	tmp, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".tmp-*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(tmp.Name()) }() // fails after a rename
	_, err = tmp.Write(data)
	err = errors.Join(err, tmp.Chmod(mode), tmp.Sync(), tmp.Close())
	if err != nil {
		return err
	}
	if err := publish(tmp.Name(), path); err != nil {
		return err
	}
	return SyncDir(filepath.Dir(path))
}

// SyncDir makes the entries of a directory durable.
func SyncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}
