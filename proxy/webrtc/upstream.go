package webrtc

import (
	"context"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc/sdp"
)

// askOfViewer reads what a viewer asks for.
func (s *Server) askOfViewer(r *http.Request, target identify.Target) edge.Ask {
	return edge.Ask{
		Stream: target.Stream, Client: s.config.Trusted.ClientOf(r), Hops: r.Header.Get(proxy.HopHeader),
		Query:         without(target.Query, "app", "stream", "ice-ufrag", "ice-pwd", hintParameter, layerParameter),
		Authorization: r.Header.Get("Authorization"),
	}
}

// refusedError is that upstream answers an offer with a status.
type refusedError struct{ status int }

func (e refusedError) Error() string { return "the origin refused: " + http.StatusText(e.status) }

// offerUpstream puts an offer to where a session leads. It returns the answer, and the URL
// by which upstream is told that the session is over; empty: upstream has named none.
func (s *Server) offerUpstream(ctx context.Context, session proxy.Session, ask edge.Ask, offer []byte) (answer []byte, resource string, err error) {
	r, err := requestOf(ctx, ask)
	if err != nil {
		return nil, "", err
	}
	a, origin, err := s.askOf(r, session, func(o lb.Origin) (path, query string, body []byte, err error) {
		if template := s.config.PathsOf(o).WHEP; template != "" {
			return fill(template, ask.Stream), ask.Query, offer, nil
		}
		path, query = pathOfSRS("whep", ask.Stream, ask.Query)
		return path, query, offer, checkSRSQuery(path, query, ask.Query, call{}, ask.Stream)
	})
	if err != nil {
		return nil, "", err
	}
	if !a.ok() {
		return nil, "", refusedError{a.status}
	}
	if u, ok := located(a.header.Get("Location"), a.request); ok {
		resource = resourceAt(origin, targetText(u.EscapedPath(), u.RawQuery))
	}
	return reachable(a.body, origin), resource, nil
}

// requestOf makes the request by which a viewer's stream is asked for.
func requestOf(ctx context.Context, ask edge.Ask) (*http.Request, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/", http.NoBody)
	if err != nil {
		return nil, fmt.Errorf("ask upstream: %w", err)
	}
	if ask.Stream.VHost != lb.DefaultVHost {
		r.Host = ask.Stream.VHost
	}
	r.RemoteAddr = ask.Client.String()
	r.Header.Set("Content-Type", "application/sdp")
	for name, value := range map[string]string{"Authorization": ask.Authorization, proxy.HopHeader: ask.Hops} {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return r, nil
}

// pathOfSRS is where SRS takes offers for a stream.
func pathOfSRS(kind string, stream lb.Stream, query string) (path, withStream string) {
	own := "app=" + url.QueryEscape(stream.App) + "&stream=" + url.QueryEscape(stream.Name)
	return "/rtc/v1/" + kind + "/", join(own, query)
}

// reachable returns an answer with the origin's media address as it is registered,
// where it is: what the origin says of itself may hold on its own host only.
func reachable(answer []byte, o lb.Origin) []byte {
	var list []sdp.Candidate
	for _, endpoint := range o.Endpoints.RTC {
		network, text, _ := strings.Cut(endpoint, "://")
		if addr, err := netip.ParseAddrPort(text); err == nil {
			list = append(list, sdp.Candidate{Addr: addr, TCP: network == "tcp"})
		}
	}
	if len(list) == 0 {
		return answer
	}
	return sdp.WithCandidates(answer, list)
}
