package agent

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"reflect"
	"time"

	"srsx/lb"
	"srsx/proxy/origin/registration"
	"srsx/proxy/session/identify"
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
		register = func() error {
			return errors.Join(a.registerOwnStatic(ctx), a.registerDev(ctx, dev))
		}
	}
	if a.group == nil {
		return register()
	}
	a.tasks.Go(func() error {
		for ctx.Err() == nil {
			switch err := register(); {
			case errors.Is(err, lb.ErrClosed):
				return nil // the successor registers them
			case !errors.Is(err, lb.ErrUndecided):
				return err
			}
			sleep(ctx, 500*time.Millisecond)
		}
		return nil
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

// applyStatic makes the balancer's static origins match the configuration in force. It skips unchanged
// entries, to preserve a drain or weight that an operator has set.
func (a *agent) applyStatic(ctx context.Context) error {
	a.staticMu.Lock()
	defer a.staticMu.Unlock()
	rules := a.originRules()
	gone := maps.Clone(a.static)
	for _, r := range a.current().StaticOrigins {
		id := r.Origin.ID
		delete(gone, id)
		if before, ok := a.static[id]; ok && reflect.DeepEqual(before, r) {
			continue
		}
		err := rules.CheckNotSelf(r.Origin)
		if err == nil {
			err = a.balancer.Register(ctx, r)
		}
		if err != nil {
			return fmt.Errorf("origin %q: %w", id, err)
		}
		a.static[id] = r
	}
	for id := range gone {
		if err := a.balancer.Remove(ctx, id); err != nil {
			a.log.WarnContext(ctx, "origin already removed", "origin", id, "err", err)
		}
		delete(a.static, id)
	}
	return nil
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
		rules.Own = append(rules.Own, identify.AddrPortOf(ln.Addr()))
	}
	for _, s := range a.udp {
		rules.OwnUDP = append(rules.OwnUDP, s.Addr())
	}
	return rules
}
