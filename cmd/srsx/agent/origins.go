package agent

import (
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/inet"
	"srsx/proxy/origin/registration"
)

// registerStatic registers the configured origins, and starts and registers the one of -dev. A
// peer group may have no leader yet, so there it retries in the background.
func (a *agent) registerStatic(ctx context.Context) error {
	register := func() error { return a.registerOwnStatic(ctx) }
	if a.config.Dev {
		dev, err := a.startDev(ctx)
		if err != nil {
			return err
		}
		a.staticMu.Lock()
		a.builtIn = []lb.Registration{dev}
		a.staticMu.Unlock()
		register = func() error {
			return errors.Join(a.registerOwnStatic(ctx), a.registerDev(ctx, dev))
		}
	}
	if a.group == nil {
		return register()
	}
	a.tasks.Go(func() error {
		err := jobs.Retry(ctx, jobs.Backoff{Min: 500 * time.Millisecond}, func() (bool, error) {
			err := register()
			return errors.Is(err, lb.ErrUndecided) && !errors.Is(err, lb.ErrClosed), err
		})
		if errors.Is(err, lb.ErrUndecided) || errors.Is(err, lb.ErrClosed) {
			return nil // the peer stops, or its successor registers them
		}

		return err
	})
	return nil
}

// registerOwnStatic is applyStatic at the start, where an error stops the peer. It leaves shared origins
// to package reconfig, because only a running peer can correct them.
func (a *agent) registerOwnStatic(ctx context.Context) error {
	err := a.configs.AwaitCaughtUp(ctx)
	if err != nil || a.current().IsShared("origins") {
		return err
	}
	return a.applyStatic(ctx)
}

// applyStatic gives the keeper the static origins of the configuration in force.
func (a *agent) applyStatic(ctx context.Context) error {
	a.staticMu.Lock()
	defer a.staticMu.Unlock()
	return a.static.Apply(ctx, slices.Concat(a.current().StaticOrigins, a.builtIn))
}

// originRules returns the rules for registration. The listeners must be open.
func (a *agent) originRules() registration.Rules {
	rules := registration.Rules{
		Allow: a.config.OriginAllow, Overrides: a.current().Overrides(), OwnNames: []string{a.node, a.address},
	}
	if name, err := os.Hostname(); err == nil {
		rules.OwnNames = append(rules.OwnNames, name)
	}
	for _, ln := range a.tcp {
		rules.Own = append(rules.Own, inet.AddrPortOf(ln.Addr()))
	}
	for _, s := range a.udp {
		rules.OwnUDP = append(rules.OwnUDP, s.Addr())
	}
	return rules
}
