//go:build full

package e2e

import (
	"testing"

	"srsx/lb"
	"srsx/proxy/admin"
)

func TestConsoleShowsHowFullThePoolsAre(t *testing.T) {
	t.Parallel()
	p := servePage(t, 0, admin.Access{})
	for _, o := range p.balancer.Origins() {
		if err := p.balancer.Register(t.Context(), lb.Registration{Origin: o.Origin, Load: &lb.Load{CPUPercent: 60}}); err != nil {
			t.Fatal(err)
		}
	}
	b := newTab(t)
	p.open(t, b.ctx, "origins")
	b.sees("table[aria-label=Pools]", "All origins", "60 %", "CPU", "no", "then 120 % full")
	p.open(t, b.ctx, "overview")
	b.sees("[data-name=Origins]", "60 % full")
}
