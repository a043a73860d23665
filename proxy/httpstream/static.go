package httpstream

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"
)

// StaticFiles opens a folder for [Config]. Symbolic links work only within it. The folder stays
// open, so replacing it later has no effect.
func StaticFiles(folder string) (fs.FS, error) {
	root, err := os.OpenRoot(folder)
	if err != nil {
		return nil, fmt.Errorf("open static folder: %w", err)
	}
	return root.FS(), nil
}

// serveStatic serves a file or a folder's index page, and never a listing.
func (s *Server) serveStatic(w http.ResponseWriter, r *http.Request) {
	name := cmp.Or(strings.Trim(r.URL.Path, "/"), ".")
	if !fs.ValidPath(name) || !s.isFile(name) && !s.isFile(path.Join(name, "index.html")) {
		errNotFound.Write(w)
		return
	}
	http.FileServerFS(s.config.Static).ServeHTTP(w, r)
}

// isFile reports whether a name is a regular static file. Opening a device or pipe could block.
func (s *Server) isFile(name string) bool {
	name = strings.TrimPrefix(name, "/")
	if s.config.Static == nil || !fs.ValidPath(name) {
		return false
	}
	info, err := fs.Stat(s.config.Static, name)
	return err == nil && info.Mode().IsRegular()
}
