package routing

import (
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/streamkey"
)

// EncoderWithKey returns how the shows name an encoder whose only parameter is a stream key.
func EncoderWithKey(stream lb.Stream, secret string) string {
	return string(credentialsOf(proxy.Request{Stream: stream, Publish: true, Query: "key=" + secret})) + streamkey.IDOf(secret)
}

// PretendStandstill makes a router believe that it has not run for some time.
func (r *Router) PretendStandstill(length time.Duration) {
	r.standstills.setAwake(time.Now().Add(-length))
}
