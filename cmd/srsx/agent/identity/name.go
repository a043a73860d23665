// Package identity decides by which name and address other peers know this one, and names the files that
// it keeps between runs.
package identity

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"srsx/cluster/textfile"
	"srsx/cmd/srsx/config"
)

// Files in the data directory.
const (
	NameFile    = "node-name"
	HintKeyFile = "hls-hint.key"
	ItemsFile   = "shared-state" // the shared configuration, the stream keys and other items
)

// Name returns the given name, else the saved one, else the host name.
func Name(path, given string) (name, saved string, err error) {
	content, err := textfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", "", fmt.Errorf("read node name: %w", err)
	}

	saved = strings.TrimSpace(string(content))
	name = cmp.Or(given, saved)
	if name == "" {
		name, _ = os.Hostname()
	}

	if name == "" || config.CheckName(name) != nil {
		name = "srsx"
	}

	return name, saved, nil
}

// SaveName saves and returns the peer's name, so that it survives renaming the host.
func SaveName(path, given string) (string, error) {
	name, saved, err := Name(path, given)
	if err != nil || name == saved {
		return name, err
	}

	if err := os.WriteFile(path, []byte(name+"\n"), 0o600); err != nil {
		return "", fmt.Errorf("save node name: %w", err)
	}

	return name, nil
}
