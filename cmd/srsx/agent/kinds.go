package agent

import (
	"context"
	"sync/atomic"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/kind"
)

// originKinds detects the kinds of origins, with the settings of the latest reload.
type originKinds struct {
	*detect.Detector

	adviser  *advice.Adviser // set once the balancer is open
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

// probe is the balancer's check of an origin.
func (k *originKinds) probe(ctx context.Context, o lb.Origin) error {
	return health.Checker{ServerID: k.serverID}.Check(ctx, o)
}

func (k *originKinds) serverID(ctx context.Context, o lb.Origin) (string, error) {
	profile, err := k.Identify(ctx, o)
	return profile.Server, err
}

func (k *originKinds) credentialsOf(o lb.Origin) kind.Credentials {
	return k.settings.Load().Auth.Of(o)
}

func (k *originKinds) configure(c *config.Config) { k.settings.Store(c.OriginSettings()) }

func (k *originKinds) tcURLPortOf(o lb.Origin) uint16 { return k.settings.Load().TcURLPortOf(o) }

func (a *agent) isPublished(s lb.Stream) bool {
	placement, _, _ := a.balancer.Lookup(s)
	return placement.Publishing
}
