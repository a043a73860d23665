package checkup

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"srsx/cmd/srsx/agent/listeners"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/kind"
)

// sidePortFindings names the ports of origins that lead past this peer's guards.
// The level is unknown, because a firewall may close them.
func (c *Checker) sidePortFindings(ctx context.Context) (findings []doctor.Finding) {
	isGuarded := c.Guard.HasRules(true) || c.Guard.HasRules(false) || c.Hooks.Decides(true) || c.Hooks.Decides(false)
	if !isGuarded {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()

	origins := c.Backend.Balancer.Origins()
	ports := make([]string, len(origins))
	files := make([]string, len(origins))

	var asking sync.WaitGroup
	for i, o := range origins {
		if product, ok := c.Kinds.Of(o.Origin).Kind.(kind.WithSidePorts); ok {
			files[i] = product.SettingsFile()
			asking.Go(func() { ports[i] = nameReachable(product.SidePorts(ctx, c.Kinds.Client(o.Origin))) })
		}
	}
	asking.Wait()

	for i, o := range origins {
		if ports[i] != "" {
			findings = append(findings, doctor.Finding{
				Check: "ports past the peer", Level: doctor.Unknown,
				What: fmt.Sprintf("%s also serves %s; the peer's keys, rules and hooks do not apply there", o.Name(), ports[i]),
				Do:   "let only the peers reach those ports, or turn off in " + files[i] + " those that no peer uses",
			})
		}
	}

	return findings
}

// nameReachable leaves out the ports that listen only on loopback.
func nameReachable(ports []kind.SidePort) string {
	var names []string
	for _, port := range ports {
		if addresses := slices.DeleteFunc(port.Addresses, listeners.IsLoopback); len(addresses) > 0 {
			names = append(names, port.Name+" at "+strings.Join(addresses, " and "))
		}
	}

	return strings.Join(names, ", ")
}
