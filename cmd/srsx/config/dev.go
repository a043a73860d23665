package config

import "net"

// keepDemoLocal binds the system API of -dev to loopback, because any host could otherwise register
// an origin. Other hosts still play and publish. An address, a token or a cluster shows that the
// operator wants more than a demo.
func (c *Config) keepDemoLocal() {
	hasToken := c.Token != "" || c.RegisterToken != "" || c.RegisterAuthEnabled || len(c.Tokens) > 0
	isDemo := c.Dev && !hasToken && !c.Clustered() && len(c.SystemAllow) == 0
	if isDemo && !c.IsSet("system-api") {
		c.SystemAPI = net.JoinHostPort("127.0.0.1", systemPort)
	}
}
