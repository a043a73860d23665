package agent

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"sync"

	"srsx/cmd/srsx/agent/dev"
	"srsx/cmd/srsx/agent/origins"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/registration"
	"srsx/proxy/origin/static"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/roundtrip"
)

// registerStatic registers the configured origins, and starts and registers the one of -dev. A
// peer group may have no leader yet, so there it retries in the background.
func (a *agent) registerStatic(ctx context.Context) error {
	register := func() error { return a.origins.ApplyOwn(ctx) }
	if a.config.Dev {
		builtIn, err := dev.StartOrigin(ctx, a.tasks, a.dir.NodeID(), a.log)
		if err != nil {
			return err
		}
		a.origins.AddBuiltIn(builtIn)
		register = func() error {
			return errors.Join(a.origins.ApplyOwn(ctx), dev.Register(ctx, a.balancer, builtIn))
		}
	}

	if a.backend.Fleet == nil {
		return register()
	}

	a.tasks.Go(func() error { return origins.RetryUntilDecided(ctx, register) })
	return nil
}

// keepOrigins lets a single peer remember its origins across a restart. A peer group has them in its log.
func (a *agent) keepOrigins(ctx context.Context, running *sync.WaitGroup) {
	if a.backend.Fleet != nil {
		return
	}

	saved := origins.Saved{Path: a.dir.Path("origins.json"), Settings: a.config, Balancer: a.balancer, Kinds: a.kinds, Absent: &a.absent}
	saved.Restore(ctx)
	a.goCounted(running, func() error { saved.Run(ctx); return nil })
}

// originRules returns the rules for registration under a configuration. The listeners must be open.
func (a *agent) originRules(c *config.Config) registration.Rules {
	rules := registration.Rules{
		Allow: c.OriginAllow, Senders: c.OriginHosts(), HadOrigin: a.absent.Has, Overrides: c.Overrides(),
		OwnNames: []string{a.node, a.address}, Peers: a.peers,
	}

	if name, err := os.Hostname(); err == nil {
		rules.OwnNames = append(rules.OwnNames, name)
	}

	rules.Own, rules.OwnUDP = a.listeners.Addrs()

	return rules
}

// measure gives the balancer this peer's traffic and distances, until ctx ends.
func (a *agent) measure(ctx context.Context) error {
	a.balancer.Measure(ctx, lb.Meters{
		Usage: sessions.NewUsageMeter(a.router.Table).Read, Ejected: a.router.Ejected, RoundTrip: roundtrip.Measure, Load: a.kinds.AskLoad,
		Kind: a.kinds.KindOf, Sources: a.admin.Sources(),
	})
	return nil
}

func (a *agent) newKeeper() *static.Keeper {
	settings := static.Config{
		Balancer: a.balancer, CheckPort: health.Checker{}.CheckPort, Log: a.log,
		CheckNotSelf: a.originRules(a.current()).CheckNotSelf, Group: a.peers,
		CheckReplica: func(id lb.OriginID, addr netip.Addr) error { return origins.CheckReplica(a.current(), id, addr) },
	}
	return static.New(settings)
}
