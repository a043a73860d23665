package srt

import "srsx/proxy"

// RequestOf returns the request of a caller with a stream ID. Of config it needs only VHosts, Keys and Defaults.
func RequestOf(config Config, streamID string) (proxy.Request, error) {
	id, err := identifyCaller(&config, streamID)
	return id.request, err
}
