package config

// registersLocally lets only this host register origins at -dev without a token, so that a demo needs no
// warning. All ports stay open to other hosts. A list of allowed networks shows that the operator wants
// origins from there.
func (c *Config) registersLocally() bool {
	return c.Dev && !c.IsSet("system-allow") && !c.IsSet("origin-allow")
}
