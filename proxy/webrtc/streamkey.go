package webrtc

import (
	"context"

	"srsx/proxy/gate/streamkey"
)

// takeStreamKey notes the offer's stream key, and removes it from all that an origin gets.
func (o *offer) takeStreamKey(ctx context.Context, keys streamkey.Keys) {
	o.keyID = keys.Show(o.envelope.text("streamurl"), o.request.URL.RawQuery, bearerOf(o.request)).ID

	o.request = o.request.Clone(ctx)
	o.request.URL.RawQuery = keys.Remove(o.request.URL.RawQuery)
	keys.RemoveFromHeader(o.request.Header)

	for name := range o.envelope { // SRS's own client repeats the query in "api"
		text := o.envelope.text(name)
		if public := keys.Remove(text); public != text {
			o.envelope.set(name, public)
		}
	}
}
