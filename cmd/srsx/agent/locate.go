package agent

import (
	"srsx/cmd/srsx/agent/site"
	"srsx/lb"
	"srsx/lb/locate"
)

func (a *agent) newLocator() *locate.Locator {
	c := locate.Config{
		Drains:    locate.Drains{Store: a.store},
		Published: a.router.PublishedRates,
		Group:     a.peers,
		Regions:   func() *locate.Regions { return a.current().ViewerRegions() },
		IsGuarded: func(s lb.Stream) bool { return a.configs.Held() != nil || a.policy.IsGuarded(s) },
	}

	if a.config.Role.Pulls() {
		gauge := &site.Gauge{Site: a.site.AsEdge(), Sessions: a.router.All, Current: a.current, Ready: a.ready, Origins: a.balancer.Origins}
		c.Measure = func() lb.EdgeReport { return a.site.Complete(gauge.Measure()) }
		c.IsPublic = a.config.PublicHost != ""
	}

	if a.link != nil {
		c.Upstream = a.link
	}

	return locate.New(c)
}
