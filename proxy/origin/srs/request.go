package srs

import (
	"cmp"
	"crypto/sha256"
	"fmt"

	"srsx/lb"
	"srsx/proxy"
)

// ID returns an ID in the form of SRS's for a stream or a vhost. It is the same at all peers.
func ID(name string) string { return fmt.Sprintf("vid-%.6x", sha256.Sum256([]byte(name))) }

// StreamURL returns SRS's name of a stream: /app/name, after the vhost unless that is the default.
func StreamURL(s lb.Stream) string {
	path := "/" + s.App + "/" + s.Name
	if s.VHost == lb.DefaultVHost {
		return path
	}
	return s.VHost + path
}

// TcURL returns the tcUrl for hooks and SRS's API. It may hold secrets.
func TcURL(r proxy.Request) string {
	scheme := r.Protocol.String()
	if r.Protocol == lb.RTC {
		scheme = "webrtc"
	}
	return cmp.Or(r.TcURL, scheme+"://"+cmp.Or(r.Host, r.Stream.VHost)+"/"+r.Stream.App)
}

// ClientType returns the type of a client in the hooks of SRS 8, such as flv-play.
func ClientType(r proxy.Request) string {
	switch {
	case r.Protocol == lb.RTC:
		return "rtc-" + r.Direction()
	case r.Protocol == lb.RTMP && r.Publish:
		return "fmle-publish"
	default:
		return string(r.Kind) + "-" + r.Direction()
	}
}
