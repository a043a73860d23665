// Package console serves the operator's web page on the system API's port. The page is a set of
// embedded files without a build step, and gets its data from the system API.
package console

import (
	"embed"
	"encoding/json"
	"io/fs"
	"net/http"
	"net/netip"
	"regexp"
	"strings"

	"srsx/proxy/inet/urltext"
	"srsx/proxy/web/player"
)

//go:embed files
var files embed.FS

// Root is the URL path of the page.
const Root = "/console/"

// Handler serves the page without authentication. The system API guards the data.
func Handler(ports player.Ports) http.Handler {
	page, err := fs.Sub(files, "files")
	if err != nil {
		panic(err) // the folder is embedded above
	}
	mux := http.NewServeMux()
	mux.Handle("GET "+Root, http.StripPrefix(Root, http.FileServerFS(page)))
	mux.Handle("GET "+Root+"player/", http.StripPrefix(Root+"player/", http.FileServerFS(player.FS())))
	mux.HandleFunc("GET "+Root+"ports.json", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(ports.SeenBy(r))
	})
	mux.Handle("GET /", http.RedirectHandler(Root, http.StatusFound))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy(r.Host, ports.SeenBy(r)))
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache") // a new release has a new page
		mux.ServeHTTP(w, r)
	})
}

// policy lets the page load its own files only, and talk to this peer only.
func policy(host string, ports player.Ports) string {
	own := []string{"'self'"}
	for _, listener := range []struct{ name, port string }{{"http", ports.HTTP}, {"api", ports.API}} {
		name := hostname(host)
		if bound, ok := ports.Hosts[listener.name]; ok {
			name = hostname(bound.String())
		}
		if name != "" && listener.port != "" {
			own = append(own, name+":"+listener.port)
		}
	}
	from := strings.Join(own, " ")
	return "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; media-src blob: " + from +
		"; connect-src " + from + "; form-action 'none'; base-uri 'none'; frame-ancestors 'none'"
}

var plainName = regexp.MustCompile(`^[A-Za-z0-9.-]+$`)

// hostname returns the host in URL form, or "" if it is unsafe to put into the policy.
func hostname(host string) string {
	host = urltext.BareHost(host)
	if addr, err := netip.ParseAddr(host); err == nil && addr.Is6() {
		return "[" + addr.WithZone("").String() + "]"
	}
	if !plainName.MatchString(host) {
		return ""
	}
	return host
}
