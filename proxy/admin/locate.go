package admin

import (
	"context"
	"net/http"
	"net/netip"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
)

// Locator knows the edges to which viewers are sent.
type Locator interface {
	Loads(ctx context.Context) []lb.EdgeLoad
	Explain(ctx context.Context, question lb.EdgeQuestion) lb.EdgeChoice
}

// explain gives this peer's view of the edges. It needs no leader.
func (a edgesAPI) explain(r *http.Request) (object, error) {
	text := r.URL.Query().Get("client")
	client, err := netip.ParseAddr(text)
	if err != nil && text != "" {
		return nil, jsonapi.BadField("client", "is not an IP address")
	}

	question := lb.EdgeQuestion{Stream: streamOf(r).Short(), Client: client, TLS: r.URL.Query().Get("https") == "true"}

	return jsonapi.WithData(a.locator.Explain(r.Context(), question)), nil
}
