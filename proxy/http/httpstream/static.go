package httpstream

import (
	"cmp"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/httpstream/pages"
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

// routeFile serves what is no stream. The static folder comes first, then the origins, then the built-in page.
func (s *Server) routeFile(r *http1.Request) http1.Handler {
	static, exists := s.routeStatic(r)
	isBuiltIn := s.config.Player != nil
	if s.config.Pages == nil || (exists && !isBuiltIn) {
		return static
	}

	return http1.HandlerFunc(func(w *http1.Writer) {
		if !s.config.Pages.Serve(w.Standard(), pages.Request{Request: r.Request, Port: lb.HTTP, HasFallback: exists}) {
			static.Serve(w)
		}
	})
}

// isOriginsClip reports whether a request is for a file such as /intro.mp4, which has no app and so names no stream.
func (s *Server) isOriginsClip(r *http1.Request) bool {
	return s.config.Pages != nil && path.Dir(r.URL.Path) == "/" && s.HLS.StreamOf(r).IsZero()
}

// routeStatic serves a file or a folder's index page, and never a listing.
func (s *Server) routeStatic(r *http1.Request) (handler http1.Handler, exists bool) {
	name := cmp.Or(strings.Trim(r.URL.Path, "/"), ".")
	isFile := s.isFile(name)
	exists = isFile || s.isFile(path.Join(name, "index.html"))
	if !fs.ValidPath(name) || !exists {
		return standard(r, func(w http.ResponseWriter, _ *http.Request) { errNotFound.Write(w) }), false
	}

	files := standard(r, http.FileServerFS(s.config.Static).ServeHTTP)
	if isBuiltIn := s.config.Player != nil; isBuiltIn {
		return files, true
	}

	if !isFile {
		name = path.Join(name, "index.html")
	}

	return s.HLS.GuardFile(r, s.config.Static, name, func(w *http1.Writer, permit *proxy.Permit) {
		permit.Require()
		files.Serve(w)
	}), true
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
