package origins

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/reconfig"
	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/registration"
	"srsx/proxy/origin/static"
)

// Static registers the origins of the configuration. It is safe for concurrent use.
type Static struct {
	Keeper  *static.Keeper
	Configs *reconfig.Manager

	mu      sync.Mutex        // keeps the lists that Keeper gets in order
	builtIn []lb.Registration // guarded by mu
}

// AddBuiltIn adds an origin to those of every configuration, from the next [Static.Apply] on.
func (s *Static) AddBuiltIn(origin lb.Registration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.builtIn = append(s.builtIn, origin)
}

// ApplyOwn is Apply at the start, where an error stops the peer. It leaves shared origins
// to package reconfig, because only a running peer can correct them.
func (s *Static) ApplyOwn(ctx context.Context) error {
	err := s.Configs.AwaitCaughtUp(ctx)
	if err != nil || s.Configs.Current().IsShared("origins") {
		return err
	}

	return s.Apply(ctx)
}

// Apply gives the keeper the static origins of the configuration in force.
func (s *Static) Apply(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()

	return s.Keeper.Apply(ctx, slices.Concat(s.Configs.Current().StaticOrigins, s.builtIn))
}

// RetryUntilDecided repeats register while the group has no leader, until ctx ends.
func RetryUntilDecided(ctx context.Context, register func() error) error {
	err := jobs.Retry(ctx, jobs.Backoff{Min: 500 * time.Millisecond}, func() (bool, error) {
		err := register()
		return errors.Is(err, lb.ErrUndecided) && !errors.Is(err, lb.ErrClosed), err
	})
	if errors.Is(err, lb.ErrUndecided) || errors.Is(err, lb.ErrClosed) {
		return nil // the peer stops, or its successor registers them
	}

	return err
}

// CheckStatic returns an error if this peer would refuse the static origins of a configuration.
func CheckStatic(next *config.Config, rules registration.Rules) error {
	err := next.CheckStaticOrigins(rules.OwnNames...)
	for _, r := range next.StaticOrigins { // a listener's setting may have port 0
		err = cmp.Or(err, rules.CheckNotSelf(r.Origin))
	}
	return err
}

// CheckReplica keeps the names of a shared configuration within -origin-allow, wherever DNS leads later.
func CheckReplica(c *config.Config, configured lb.OriginID, addr netip.Addr) error {
	isEntry := func(o config.Origin) bool { return o.ID == string(configured) }
	if c.IsShared("origins") && slices.ContainsFunc(c.Origins, isEntry) && !c.OriginAllow.Contains(addr) {
		return fmt.Errorf("%s is not in -origin-allow", addr)
	}
	return nil
}
