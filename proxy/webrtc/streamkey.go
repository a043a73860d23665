package webrtc

import (
	"cmp"
	"context"

	"srsx/proxy/session/streamkey"
)

// takeStreamKey removes a stream key from the query, the bearer token and the JSON API's streamurl, so
// that no origin gets it. A secret that this peer does not know stays where it is: the next hop may be a
// peer that knows it.
func (o *offer) takeStreamKey(ctx context.Context, keys streamkey.Keys) {
	query, inQuery := streamkey.Cut(o.request.URL.RawQuery)
	streamURL, inBody := streamkey.Cut(o.envelope.text("streamurl"))
	inBearer := streamkey.Find(bearerOf(o.request))
	key, err := keys.Verify(cmp.Or(inBody, inQuery, inBearer))
	if err != nil {
		return
	}
	o.keyID = key.ID
	o.request = o.request.Clone(ctx)
	o.request.URL.RawQuery = query
	if inBearer != "" {
		o.request.Header.Del("Authorization")
	}
	if inBody != "" {
		o.envelope.set("streamurl", streamURL)
		api, _ := streamkey.Cut(o.envelope.text("api")) // SRS's own client repeats the query there
		o.envelope.set("api", api)
	}
}
