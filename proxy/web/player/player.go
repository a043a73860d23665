// Package player embeds the player page that -http serves when no folder is configured. It includes
// mpegts.js 1.8.2 and hls.js 1.7.5 (both Apache 2.0) with their licences.
package player

import (
	"embed"
	"io/fs"
	"strings"
)

//go:embed files
var files embed.FS

// FS returns the page's files.
func FS() fs.FS {
	sub, err := fs.Sub(files, "files")
	if err != nil {
		panic(err) // the folder is embedded above
	}
	return flatFS{sub}
}

// flatFS has no subfolders. The HTTP port looks for a file at the path of each stream, so that must be cheap.
type flatFS struct{ fs.FS }

func (f flatFS) Stat(name string) (fs.FileInfo, error) {
	if strings.Contains(name, "/") {
		return nil, fs.ErrNotExist
	}
	return fs.Stat(f.FS, name)
}
