package httpstream

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"

	"srsx/proxy/transport/http1"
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

// routeStatic serves a file or a folder's index page, and never a listing.
func (s *Server) routeStatic(r *http1.Request) http1.Handler {
	name := cmp.Or(strings.Trim(r.URL.Path, "/"), ".")
	isFile := s.isFile(name)
	exists := isFile || s.isFile(path.Join(name, "index.html"))
	if !fs.ValidPath(name) || !exists {
		return standard(r, func(w http.ResponseWriter, _ *http.Request) { errNotFound.Write(w) })
	}
	serve := standard(r, http.FileServerFS(s.config.Static).ServeHTTP)
	if !isFile {
		return serve
	}
	return s.HLS.GuardFile(r, s.config.Static, name, serve)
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
