package agent

import (
	"context"
	"errors"

	"srsx/cmd/srsx/agent/origins"
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/reconfig"
	"srsx/proxy/gate/access"
)

func (a *agent) newConfigs() *reconfig.Manager {
	c := reconfig.Config{
		Node: a.node, Group: a.peers, Started: a.config, Load: a.source.Load, Store: a.store, Log: a.log,
		Enforce: a.putInForce,
		EnforceChannels: func(next *config.Config) {
			a.hideSecretsOf(next)
			a.configureChannels(next)
		},
		SyncOrigins:  func(ctx context.Context) error { return a.origins.Apply(ctx) },
		CheckOrigins: func(next *config.Config) error { return origins.CheckStatic(next, a.originRules(a.current())) },
		Sessions:     a.admitted,
		CheckStore:   a.checkFounding,
	}

	configs := reconfig.New(c)
	a.registry.MustRegister(configs)
	return configs
}

// current returns the configuration in force. Read from it the sections, and the settings tagged
// "reload". All others come from a.config.
func (a *agent) current() *config.Config { return a.configs.Current() }

// putInForce applies everything that can change while the peer runs, except the static origins. It serves
// both a reload and a new version of the shared configuration. own is next without the shared sections.
func (a *agent) putInForce(next, own *config.Config) {
	a.hideSecretsOf(next)
	a.policy.Configure(next)
	a.shows.SetBreak(next.ShowBreak)
	a.balancer.SetPolicy(next.Policy())
	a.setLimits(next.Limits, own.Limits)

	a.admin.SetOriginRules(a.originRules(next))
	a.kinds.Configure(next)
	a.uplink.Trust(next.UpstreamRoots)
	a.configureChannels(next)
	a.admin.Monitor().SelectSeries(access.MatchAny(next.HealthSeries))

	apiAccess := next.Access(a.config.Advertise, a.node)
	a.guard.SetEdgeTokens(apiAccess.EdgeTokens())
	a.guard.SetTokens(apiAccess.Secrets())
	a.admin.SetAccess(apiAccess)
	if a.certs != nil {
		a.certs.Reload()
	}
	a.level.Set(next.LogLevel)
}

// setLimits gives each part its limits. own are those without the shared configuration.
func (a *agent) setLimits(limits, own config.Limits) {
	a.balancer.SetLimits(limits.State())
	a.admin.SetLimits(limits.State())
	clients := limits.Clients()
	clients.Exempt = a.isProxyOrPeer
	a.router.Gate.SetLimits(clients)
	a.listeners.SetLimits(limits, own)
}

// ready returns why this peer must get no clients yet.
func (a *agent) ready() error {
	if a.backend.Fleet != nil {
		if err := a.backend.Fleet.Ready(); err != nil {
			return err
		}
	}
	if a.link != nil {
		if err := a.link.Ready(a.startsReady()); err != nil {
			return err
		}
	}

	err := a.configs.Held()
	if errors.Is(err, reconfig.ErrCatchingUp) && a.startsReady() {
		return nil
	}
	return err
}

// warnIgnored logs the parts of a configuration that have no effect.
func (a *agent) warnIgnored(ctx context.Context, c *config.Config) {
	for _, warning := range c.Warnings {
		a.log.WarnContext(ctx, "check the configuration", "why", warning)
	}
}
