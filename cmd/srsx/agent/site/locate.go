package site

import (
	"encoding/json"
	"net/http"
	"strings"
	"unicode"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/inet/urltext"
	"srsx/proxy/transport/hop"
	"srsx/proxy/web/address"
)

// location is the answer of /locate.json.
type location struct {
	Stream string        `json:"stream"`
	Edges  []locatedEdge `json:"edges"` // the best first; empty: play at this peer
}

type locatedEdge struct {
	Host      string           `json:"host"`
	Addresses []client.Address `json:"addresses"`
	Locate    string           `json:"locate,omitempty"` // where to ask if this peer is gone
}

// ServeLocation serves /locate.json, which has the parameters stream and query. It checks no key and places no
// stream, and its addresses do not show whether the stream is live.
func (s *Site) ServeLocation(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Cache-Control", "no-store")

	params := r.URL.Query()
	stream, err := lb.ParseStream(params.Get("stream"))
	if err == nil {
		stream, err = s.At(urltext.BareHost(r.Host), "").StreamOf(stream)
	}
	if err != nil {
		http.Error(w, "parameter stream: "+err.Error(), http.StatusBadRequest)
		return
	}

	query := params.Get("query")
	if strings.ContainsAny(query, `# "<>`) || strings.ContainsFunc(query, unicode.IsControl) {
		http.Error(w, "parameter query: has a character that a URL must escape; escape the query, and then this parameter", http.StatusBadRequest)
		return
	}

	answer := location{Stream: stream.Short(), Edges: []locatedEdge{}}
	for _, edge := range s.Locator.Locate(r.Context(), s.questionOf(r, stream)) {
		answer.Edges = append(answer.Edges, s.addressesAt(edge, address.Request{Stream: stream, Query: query}))
	}

	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	encoder := json.NewEncoder(w)
	encoder.SetEscapeHTML(false) // so that a URL can be copied
	_ = encoder.Encode(answer)   // fails only if the visitor has left
}

func (s *Site) questionOf(r *http.Request, stream lb.Stream) lb.EdgeQuestion {
	hasTLS := r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" // a false claim only narrows the choice

	return lb.EdgeQuestion{Stream: stream.Short(), Client: s.Settings.TrustedBy("http").ClientOf(r).Addr(), TLS: hasTLS}
}

func (s *Site) addressesAt(edge lb.EdgeSite, wanted address.Request) locatedEdge {
	located := locatedEdge{Host: edge.Host, Addresses: []client.Address{}}
	if base := edge.Base("http", "http"); base != "" {
		located.Locate = base + "/locate.json"
	}

	for _, a := range s.Book.AtEdge(wanted) {
		base := edge.Base(a.Listener, a.Scheme())
		if base == "" {
			continue
		}

		if edge.Redirects && a.Scheme() == "http" {
			a.Rest = withParameter(a.Rest, hop.Located)
		}

		located.Addresses = append(located.Addresses, client.Address{Kind: a.Kind, URL: base + a.Rest})
	}

	return located
}
