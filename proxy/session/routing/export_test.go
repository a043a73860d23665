package routing

import (
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/streamkey"
)

// EncoderWithKey returns how the shows name an encoder whose only parameter is a stream key.
func EncoderWithKey(stream lb.Stream, secret string) string {
	return string(credentialsOf(proxy.Request{Stream: stream, Publish: true, Query: "key=" + secret})) + streamkey.IDOf(secret)
}
