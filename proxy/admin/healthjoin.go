package admin

import (
	"context"
	"net/http"
	"net/netip"
	"time"
)

// joinHeader on GET /livez names a peer that found this one's gossip port closed.
const joinHeader = "Srsx-Join"

// AnnounceJoin tells the peer with the system API at addr, if there is one, that node wants to join
// it. It takes at most a second.
func AnnounceJoin(ctx context.Context, addr netip.AddrPort, node string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr.String()+"/livez", http.NoBody)
	if err != nil {
		return
	}
	request.Header.Set(joinHeader, node)
	if response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request); err == nil {
		_ = response.Body.Close()
	}
}

// noteJoin logs which flag this peer lacks to be joined. Any host can cause the line, so it is
// short and rare.
func (s *Server) noteJoin(r *http.Request) {
	const interval, maxName = 10 * time.Minute, 128
	name := r.Header.Get(joinHeader)
	last := s.joinLogged.Load()
	if name == "" || len(name) > maxName || s.config.Cluster != nil || time.Since(time.Unix(0, last)) < interval {
		return
	}
	if s.joinLogged.CompareAndSwap(last, time.Now().UnixNano()) {
		s.config.Log.WarnContext(r.Context(), "a peer wants to join, but this one runs without a cluster: start it with -bootstrap-expect 1",
			"event", "join-refused", "peer", name, "addr", r.RemoteAddr)
	}
}
