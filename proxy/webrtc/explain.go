package webrtc

import (
	"net/http"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
)

// RequestOf returns the request that an offer to a URL would make, if that is one of WHIP or WHEP. Of config
// it needs only VHosts and Keys.
func RequestOf(config Config, r *http.Request) (request proxy.Request, isWebRTC bool, err error) {
	c, ok := callOf(identify.RawPath(r.URL), r.URL.RawQuery)
	if !ok || c.jsonAPI {
		return request, false, nil
	}

	o := offer{request: r}
	o.takeStreamKey(r.Context(), config.Keys)
	target, err := (&Server{config: config}).targetOf(o.request, c)

	request = target.Request()
	request.Protocol = lb.RTC
	request.Publish = c.publish
	request.KeyID = o.keyID
	return request, true, err
}
