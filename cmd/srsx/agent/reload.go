package agent

import (
	"context"

	"srsx/cmd/srsx/config"
)

// reload reads the configuration again and applies static origins, rules, access, hooks, tokens and the
// settings tagged "reload". An invalid configuration changes nothing.
func (a *agent) reload(ctx context.Context) {
	next, err := a.source.Load()
	if err != nil {
		a.log.ErrorContext(ctx, "configuration not reloaded", "err", err)
		return
	}
	a.warnIgnored(ctx, next)
	err = a.applyStatic(ctx, next.StaticOrigins)
	if err != nil {
		a.log.ErrorContext(ctx, "configuration not reloaded whole", "err", err)
		return
	}
	a.balancer.SetPolicy(next.Policy())
	if a.certs != nil {
		a.certs.Reload()
	}
	access := next.Access(a.config.Advertise, a.node)
	a.admin.SetAccess(access)
	a.openRegistration.Store(access.RegistrationIsOpen())
	a.kinds.configure(next)
	a.hooks.Configure(next.Hooks.Config())
	a.guard.Configure(next.ClientAccess)
	a.level.Set(next.LogLevel)
	a.log.InfoContext(ctx, "configuration reloaded", "static_origins", len(next.StaticOrigins), "rules", len(next.Rules),
		"publish_rules", len(next.ClientAccess.Publish), "play_rules", len(next.ClientAccess.Play))
	if waiting := a.config.NeedsRestart(next); len(waiting) > 0 {
		a.log.WarnContext(ctx, "changed settings wait for a restart", "settings", waiting)
	}
}

// warnIgnored logs the parts of a configuration that have no effect.
func (a *agent) warnIgnored(ctx context.Context, c *config.Config) {
	for _, warning := range c.Warnings {
		a.log.WarnContext(ctx, "check the configuration", "why", warning)
	}
}
