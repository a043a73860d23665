package gossip

import (
	"context"
	"net/netip"

	"github.com/hashicorp/memberlist"
)

// Tune lets a test change memberlist's configuration.
func (c *Config) Tune(tune func(*memberlist.Config)) { c.tune = tune }

// Tuned returns what Tune has set.
func (c *Config) Tuned() func(*memberlist.Config) { return c.tune }

// Lookup replaces the resolver.
func (c *Config) Lookup(lookup func(context.Context, string) ([]netip.Addr, error)) {
	c.lookup = lookup
}
