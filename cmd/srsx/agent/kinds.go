package agent

import (
	"context"
	"sync/atomic"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
)

// originKinds detects the kinds of origins, with the settings of the latest reload.
type originKinds struct {
	*detect.Detector

	settings atomic.Pointer[config.OriginSettings]
}

func newOriginKinds(c *config.Config, origins func() []lb.OriginStatus) *originKinds {
	k := &originKinds{}
	k.configure(c)
	k.Detector = detect.New(detect.Config{
		Origins:     origins,
		Configured:  func(o lb.Origin) kind.Kind { return k.settings.Load().KindOf(o) },
		Credentials: k.credentialsOf,
	})
	return k
}

func (k *originKinds) credentialsOf(o lb.Origin) kind.Credentials {
	return k.settings.Load().Auth.Of(o)
}

func (k *originKinds) configure(c *config.Config) { k.settings.Store(c.OriginSettings()) }

func (k *originKinds) tcURLPortOf(o lb.Origin) uint16 { return k.settings.Load().TcURLPortOf(o) }

func (a *agent) identifyOrigin(ctx context.Context, o lb.Origin) (kind.Profile, error) {
	return a.kinds.Identify(ctx, o)
}

func (a *agent) isPublished(s lb.Stream) bool {
	placement, _, _ := a.balancer.Lookup(s)
	return placement.Publishing
}
