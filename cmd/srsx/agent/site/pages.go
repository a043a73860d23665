package site

import (
	"math"
	"net/http"
	"net/netip"
	"strconv"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet/hostnet"
	"srsx/proxy/web/console"
	"srsx/proxy/web/player"
)

// Console serves the console, and the operator's view of the built-in player page. It calls api
// for each request, because the system API is made with this handler.
func (s *Site) Console(api func() *admin.Server) http.Handler {
	page := s.PlayerPage()
	mux := http.NewServeMux()
	mux.Handle("/", console.Handler(page.Ports))
	mux.HandleFunc("GET "+console.Root+"addresses.json", func(w http.ResponseWriter, r *http.Request) { s.serveAddresses(w, r, api()) })
	if len(s.Settings.HTTP) > 0 && s.Settings.Static == "" {
		mux.HandleFunc("GET "+console.Root+"player.json", func(w http.ResponseWriter, r *http.Request) { page.ServeOperator(w, r, api()) })
	}

	return mux
}

// serveAddresses gives the console a stream's addresses, which show whether it is live.
func (s *Site) serveAddresses(w http.ResponseWriter, r *http.Request, api *admin.Server) {
	if !api.Admits(r) {
		http.Error(w, "only for users of the system API", http.StatusForbidden)
		return
	}

	s.Book.ServeOperator(w, r)
}

// PlayerPage returns the built-in page, for the listeners that are on.
func (s *Site) PlayerPage() *player.Page {
	port := func(flag string) string {
		if s.Listeners.Port(flag) == 0 {
			return ""
		}

		return strconv.Itoa(int(s.Listeners.Port(flag)))
	}

	ports := player.Ports{
		RTMP:    port("rtmp"),
		HTTP:    port("http"),
		SRT:     port("srt"),
		Further: make(map[string]string),
		TLSOnly: s.Settings.TLSOnly,
		Hosts:   make(map[string]netip.Addr),
	}

	ports.Edge = s.Settings.Role.Pulls()
	if s.Settings.RTC != "" {
		ports.API = port("api")
	}

	for _, flag := range lb.HasURL.Names() {
		if !lb.IsStandard.Includes(flag) && port(flag) != "" {
			ports.Further[flag] = port(flag)
		}

		if addr, ok := hostnet.Bound(s.Settings.Listeners()[flag]); ok {
			ports.Hosts[flag] = addr
		}
	}

	return &player.Page{
		Balancer: s.Balancer, Addresses: s.Book, Pulls: s.Pulls, Ports: ports, System: port("system-api"),
		Dev: s.Settings.Dev, ListTo: s.Settings.PlayerList, Trusted: s.Settings.TrustedBy("http"),
	}
}

// Pulls lists the streams that this peer pulls for its viewers, as the page and the system API show them.
func (s *Site) Pulls() []client.Pull {
	var pulls []client.Pull
	for _, p := range s.Edges.Pulls() {
		_, origin, _ := s.Balancer.Lookup(p.Stream)
		pulls = append(pulls, client.Pull{
			Stream: p.Stream.String(), Kind: p.Kind, From: origin.ID, Viewers: p.Viewers,
			HitRatio: math.Round(p.HitRatio()*1000) / 1000, Buffer: p.Buffer, Started: p.Started,
		})
	}

	return pulls
}
