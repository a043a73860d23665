package agent

import (
	"context"
	"errors"
	"fmt"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/roundtrip"
)

// measure gives the balancer this peer's traffic and distances, until ctx ends.
func (a *agent) measure(ctx context.Context) error {
	roundTrip := a.process.RoundTrip
	if roundTrip == nil {
		roundTrip = roundtrip.Measure
	}
	a.balancer.Measure(ctx, lb.Meters{
		Usage: sessions.NewUsageMeter(a.router.Table).Read, Ejected: a.router.Ejected, RoundTrip: roundTrip, Load: a.askLoad,
		Kind: func(o lb.Origin) lb.Kind {
			profile := a.kinds.Of(o)
			return lb.Kind{Product: profile.Kind.Name(), FragmentedHLS: profile.FragmentedHLS}
		},
	})
	return nil
}

func (a *agent) askLoad(ctx context.Context, o lb.Origin) (lb.Load, error) {
	load, err := a.kinds.Load(ctx, o)
	if errors.Is(err, kind.ErrUnsupported) || errors.Is(err, kind.ErrUnauthorized) {
		return lb.Load{}, fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
	}
	return load.ForBalancer(), err
}
