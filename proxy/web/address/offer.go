package address

import (
	"encoding/json"
	"net/http"
	"slices"

	"srsx/lb"
)

// offer is what a page learns about a stream.
type offer struct {
	Addresses []Address `json:"addresses"`

	// Only for operators.
	SRS     bool   `json:"srs,omitempty"`      // advice about srs.conf applies
	TypeOut string `json:"type_out,omitempty"` // the path to publish, if the origin cannot find this one by a URL
}

// ServePublic answers a page's request, which has the parameters stream, query and publish. The answer
// does not show whether the stream is live.
func (b Book) ServePublic(w http.ResponseWriter, r *http.Request) {
	serve(w, r, func(wanted Request) offer { return offer{Addresses: b.servedBy(b.origins(), wanted)} })
}

// ServeOperator is [Book.ServePublic] with the addresses that play at the stream's present origin. The
// caller must check that the visitor may see the live streams.
func (b Book) ServeOperator(w http.ResponseWriter, r *http.Request) { serve(w, r, b.presentOffer) }

func (b Book) presentOffer(r Request) offer {
	_, origin, isPlaced := b.Balancer.Lookup(r.Stream)
	if r.Publish || !isPlaced {
		origins := b.origins()
		return offer{Addresses: b.servedBy(origins, r), SRS: slices.ContainsFunc(origins, b.isSRS)}
	}

	found := offer{Addresses: b.servedBy([]lb.Origin{origin}, r), SRS: b.isSRS(origin)}
	if path := pathOf(r.Stream); found.SRS && escape(path) != path {
		found.TypeOut = escape(path)
		found.Addresses = slices.DeleteFunc(found.Addresses, func(a Address) bool {
			return b.upstreamOf(a) == lb.HTTP || b.upstreamOf(a) == lb.RTC
		})
	}
	return found
}

// isSRS reports whether an origin sends heartbeats, or has the settings of srs.conf.
func (b Book) isSRS(o lb.Origin) bool { return !o.Static || b.ProfileOf(o).SettingFor != nil }

func serve(w http.ResponseWriter, r *http.Request, find func(Request) offer) {
	params := r.URL.Query()
	stream, err := lb.ParseStream(params.Get("stream"))
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	found := find(Request{Stream: stream, Publish: params.Get("publish") == "true", Query: params.Get("query")})
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store") // it has the visitor's key
	_ = json.NewEncoder(w).Encode(found)        // fails only if the visitor has left
}
