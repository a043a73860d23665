package agent

import (
	"sync/atomic"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/advice"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
)

// originKinds detects the kinds of origins, with the settings of the latest reload.
type originKinds struct {
	*detect.Detector

	adviser  *advice.Adviser
	settings atomic.Pointer[config.OriginSettings]
}

func newOriginKinds(c *config.Config, balancer lb.Balancer) *originKinds {
	k := &originKinds{}
	k.configure(c)
	k.Detector = detect.New(detect.Config{
		Origins:     balancer.Origins,
		Configured:  func(o lb.Origin) kind.Kind { return k.settings.Load().KindOf(o) },
		Credentials: k.credentialsOf,
	})
	k.adviser = advice.New(k, balancer)
	return k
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
