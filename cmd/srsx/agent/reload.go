package agent

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"net"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/reconfig"
	"srsx/proxy/session/access"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/listen"
)

func (a *agent) newConfigs() *reconfig.Manager {
	c := reconfig.Config{
		Node: a.node, Started: a.config, Load: a.source.Load, Store: a.store, Log: a.log, Resolver: net.DefaultResolver,
		Enforce: a.putInForce, SyncOrigins: a.applyStatic, CheckOrigins: a.checkStatic,
		Sessions: func() []sessions.Info { return a.router.Sessions() },
	}
	if a.group != nil {
		c.Group = configGroup{a.group, a.asker(topicConfig, 0), a.balancer.Leads}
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
	a.setAdmission(next)
	a.listed.configure(next.VHosts)
	a.balancer.SetPolicy(next.Policy())
	a.setLimits(next.Limits, own.Limits)

	rules := a.originRules()
	rules.Overrides = next.Overrides()
	a.admin.SetOriginRules(rules)
	a.kinds.configure(next)
	a.configureChannels(next)
	a.admin.Monitor().SelectSeries(access.MatchAny(next.HealthSeries))

	apiAccess := next.Access(a.config.Advertise, a.node)
	a.guard.SetTokens(apiAccess.Secrets())
	a.admin.SetAccess(apiAccess)
	a.openRegistration.Store(apiAccess.RegistrationIsOpen())
	if a.certs != nil {
		a.certs.Reload()
	}
	a.level.Set(next.LogLevel)
}

// setAdmission replaces the access rules and the hooks. If one of them takes over from the other, it
// comes first, so that the streams are not open in between.
func (a *agent) setAdmission(next *config.Config) {
	hooksDecide := len(next.Hooks.OnPublish)+len(next.Hooks.OnPlay) > 0
	if hooksDecide {
		a.hooks.Configure(next.HookConfig())
		a.guard.Configure(next.ClientAccess)
		return
	}
	a.guard.Configure(next.ClientAccess)
	a.hooks.Configure(next.HookConfig())
}

// setLimits leaves the system API to the peer's own limits. A wrong shared limit would otherwise lock
// out the operator during a rollback.
func (a *agent) setLimits(limits, own config.Limits) {
	a.balancer.SetLimits(limits.State())
	a.admin.SetLimits(limits.State())
	clients := limits.Clients()
	clients.Exempt = a.isProxyOrPeer
	a.router.SetLimits(clients)
	for flag, ln := range a.tcp {
		if flag == "system-api" {
			listen.SetLimits(ln, a.connectionLimits(own))
		} else {
			listen.SetLimits(ln, a.connectionLimits(limits))
		}
	}
}

// checkStatic returns an error if this peer would refuse the static origins of a configuration.
func (a *agent) checkStatic(next *config.Config) error {
	rules := a.originRules()
	err := next.CheckStaticOrigins(rules.OwnNames...)
	for _, r := range next.StaticOrigins { // a listener's setting may have port 0
		err = cmp.Or(err, rules.CheckNotSelf(r.Origin))
	}
	return err
}

// ready returns why this peer must get no clients yet.
func (a *agent) ready() error {
	if a.group != nil {
		if err := a.group.Ready(); err != nil {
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

// configGroup implements reconfig.Group.
type configGroup struct {
	group peerGroup
	asker asker
	leads func() bool
}

func (g configGroup) Ask(ctx context.Context, question []byte) iter.Seq2[string, []byte] {
	return g.asker.all(ctx, question)
}

func (g configGroup) Members() []string                 { return g.group.memberNames() }
func (g configGroup) Barrier(ctx context.Context) error { return apiError(g.group.Barrier(ctx)) }
func (g configGroup) Leads() bool                       { return g.leads() }
