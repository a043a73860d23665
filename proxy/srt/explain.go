package srt

import "srsx/proxy"

// RequestOf returns the request of a caller with a stream ID. Of config it needs only VHosts, Keys and Defaults.
func RequestOf(config Config, streamID string) (proxy.Request, error) {
	text, keyID := takeStreamKey(config.Keys, streamID)
	id, err := identifyCaller(config.VHosts, config.Defaults.complete(text))
	id.request.KeyID = keyID
	return id.request, err
}
