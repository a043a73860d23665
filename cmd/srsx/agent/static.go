package agent

import (
	"fmt"
	"net/netip"
	"slices"

	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/origin/health"
	"srsx/proxy/origin/static"
)

func (a *agent) newKeeper() *static.Keeper {
	settings := static.Config{
		Balancer: a.balancer, CheckPort: health.Checker{}.CheckPort, Log: a.log,
		CheckNotSelf: a.originRules().CheckNotSelf, CheckReplica: a.checkReplica,
		Group: a.peers,
	}
	return static.New(settings)
}

// checkReplica keeps the names of a shared configuration within -origin-allow, wherever DNS leads later.
func (a *agent) checkReplica(configured lb.OriginID, addr netip.Addr) error {
	c := a.current()
	isEntry := func(o config.Origin) bool { return o.ID == string(configured) }
	if c.IsShared("origins") && slices.ContainsFunc(c.Origins, isEntry) && !c.OriginAllow.Contains(addr) {
		return fmt.Errorf("%s is not in -origin-allow", addr)
	}
	return nil
}
