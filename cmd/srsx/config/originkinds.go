package config

import (
	"cmp"

	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
)

// OriginSettings holds what a peer needs to speak to each kind of origin.
type OriginSettings struct {
	Auth    admin.OriginAuth
	entries map[string]originSetting // by server id or device id
}

type originSetting struct {
	kind      kind.Kind
	tcURLPort uint16
}

// OriginSettings indexes the section "origins".
func (c *Config) OriginSettings() *OriginSettings {
	s := &OriginSettings{Auth: c.originAuth(), entries: make(map[string]originSetting)}
	for _, o := range c.Origins {
		named, _ := detect.Named(o.Kind) // checkOrigins has refused a wrong name
		s.entries[o.ID] = originSetting{kind: named, tcURLPort: o.TcURLPort}
	}
	return s
}

// KindOf returns the configured kind of an origin, or nil.
func (s *OriginSettings) KindOf(o lb.Origin) kind.Kind {
	return cmp.Or(s.entries[string(o.ID)].kind, s.entries[o.DeviceID].kind)
}

// TcURLPortOf returns the tcurl_port of an origin, or 0.
func (s *OriginSettings) TcURLPortOf(o lb.Origin) uint16 {
	return cmp.Or(s.entries[string(o.ID)].tcURLPort, s.entries[o.DeviceID].tcURLPort)
}
