package config

import (
	"cmp"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
)

// OriginSettings holds what a peer needs to ask origins who they are.
type OriginSettings struct {
	Auth  admin.OriginAuth
	kinds map[string]kind.Kind // by server id or device id
}

// OriginSettings indexes the section "origins".
func (c *Config) OriginSettings() *OriginSettings {
	s := &OriginSettings{Auth: c.originAuth(), kinds: make(map[string]kind.Kind)}
	for _, o := range c.Origins {
		s.kinds[o.ID], _ = detect.Named(o.Kind) // checkOrigins has refused a wrong name
	}
	return s
}

// KindOf returns the configured kind of an origin, or nil.
func (s *OriginSettings) KindOf(o lb.Origin) kind.Kind {
	return cmp.Or(s.kinds[string(o.ID)], s.kinds[o.DeviceID])
}
