package agent

import (
	"net/http"
	"net/netip"
	"strconv"

	"srsx/proxy/inet/hostnet"
	"srsx/proxy/web/console"
	"srsx/proxy/web/player"
)

// consoleHandler serves the console, and the operator's view of the built-in player page.
func (a *agent) consoleHandler() http.Handler {
	page := a.playerPage()
	mux := http.NewServeMux()
	mux.Handle("/", console.Handler(page.Ports))
	mux.HandleFunc("GET "+console.Root+"addresses.json", a.serveAddresses)
	if a.config.HTTP != "" && a.config.Static == "" {
		mux.HandleFunc("GET "+console.Root+"player.json", func(w http.ResponseWriter, r *http.Request) { page.ServeOperator(w, r, a.admin) })
	}
	return mux
}

// serveAddresses gives the console a stream's addresses, which show whether it is live.
func (a *agent) serveAddresses(w http.ResponseWriter, r *http.Request) {
	if !a.admin.Admits(r) {
		http.Error(w, "only for users of the system API", http.StatusForbidden)
		return
	}
	a.addressBook().ServeOperator(w, r)
}

func (a *agent) playerPage() *player.Page {
	port := func(flag string) string {
		if a.port(flag) == 0 {
			return ""
		}
		return strconv.Itoa(int(a.port(flag)))
	}
	ports := player.Ports{
		RTMP:    port("rtmp"),
		HTTP:    port("http"),
		SRT:     port("srt"),
		TLSOnly: a.config.TLSOnly,
		Hosts:   make(map[string]netip.Addr),
	}
	ports.Edge = a.config.Role != "proxy"
	if a.config.RTC != "" {
		ports.API = port("api")
	}
	for _, flag := range []string{"rtmp", "http", "api", "srt"} {
		if addr, ok := hostnet.Bound(a.config.Listeners()[flag]); ok {
			ports.Hosts[flag] = addr
		}
	}
	return &player.Page{
		Balancer: a.balancer, Addresses: a.addressBook(), Pulls: a.pulls, Ports: ports, System: port("system-api"),
		Dev: a.config.Dev, ListTo: a.config.PlayerList, Trusted: a.config.Trusted,
	}
}
