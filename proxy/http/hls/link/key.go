package link

import (
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// Key signs hints. All peers of a cluster share it.
type Key [32]byte

func (k Key) id() byte { return sha256.Sum256(k[:])[0] }

// LoadKey reads the key from a file, or creates it. Hints must stay valid across a restart.
func LoadKey(file string) (Key, error) {
	var key Key
	b, err := os.ReadFile(file)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return makeKey(file)
	case err != nil:
		return key, fmt.Errorf("read key of routing hints: %w", err)
	case len(b) != len(key):
		const format = "key of routing hints in %s is %d bytes long, want %d; remove it to create a new one"
		return key, fmt.Errorf(format, file, len(b), len(key))
	}

	copy(key[:], b)
	return key, nil
}

func makeKey(file string) (Key, error) {
	var key Key
	_, _ = rand.Read(key[:]) // never fails
	tmp, err := os.CreateTemp(filepath.Dir(file), filepath.Base(file)+".tmp-*")
	if err != nil {
		return key, fmt.Errorf("save key of routing hints: %w", err)
	}
	defer os.Remove(tmp.Name()) //nolint:errcheck // gone already after the rename

	_, err = tmp.Write(key[:])
	err = errors.Join(err, tmp.Sync(), tmp.Close())
	if err == nil {
		err = os.Rename(tmp.Name(), file)
	}
	if err != nil {
		return key, fmt.Errorf("save key of routing hints: %w", err)
	}
	return key, nil
}
