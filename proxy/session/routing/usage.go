package routing

import (
	"errors"
	"time"

	"srsx/proxy"
)

// usage returns what a session has used. reason is the one that its protocol gave to End.
func (s *session) usage(reason error) proxy.Usage {
	info := s.Info()
	idle, _ := errors.AsType[proxy.IdleError](reason)
	duration := max(0, time.Since(info.Started)-time.Duration(idle))
	return proxy.Usage{BytesIn: info.BytesIn, BytesOut: info.BytesOut, Duration: duration.Round(time.Millisecond)}
}

// clientAttrs returns the keys and values for the log that describe a client, as far as they are known.
func clientAttrs(req *proxy.Request) (attrs []any) {
	if req.Viewer != "" {
		attrs = append(attrs, "viewer", req.Viewer)
	}
	if req.UserAgent.String() != "" {
		attrs = append(attrs, "user_agent", req.UserAgent.String())
	}
	if req.FromPeer {
		attrs = append(attrs, "from_peer", true)
	}
	return attrs
}

// grantAttrs returns the keys and values for the log that say why a guarded stream admitted a client.
func grantAttrs(grant proxy.Grant) (attrs []any) {
	if grant.By != "" && grant.By != proxy.ByDefault {
		attrs = append(attrs, "admitted_by", string(grant.By))
	}
	if grant.KeyID != "" {
		attrs = append(attrs, "key_id", grant.KeyID)
	}
	return attrs
}
