// Package admission keeps the access rules, hooks and vhosts in force together, and explains their
// decision on an address of any protocol.
package admission

import (
	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/reconfig"
	"srsx/lb"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/identify"
)

// Policy is all that decides on clients at one peer. It is safe for concurrent use.
type Policy struct {
	guard   *access.Guard
	hooks   *hook.Hooks
	configs *reconfig.Manager
	listed  vhostKeeper
}

// NewPolicy returns the policy of a guard and hooks that are configured already. From now on it
// keeps vhosts and all its copies up to date.
func NewPolicy(guard *access.Guard, hooks *hook.Hooks, vhosts identify.VHosts, configs *reconfig.Manager) *Policy {
	p := &Policy{guard: guard, hooks: hooks, configs: configs}
	p.listed = vhostKeeper{vhosts: vhosts, view: access.View{Keys: guard.Keys()}}
	p.listed.configure(configs.Current().VHosts)

	return p
}

// Configure puts the rules, hooks and vhosts of a configuration in force.
func (p *Policy) Configure(next *config.Config) {
	p.setRules(next)
	p.listed.configure(next.VHosts)
}

// setRules replaces the access rules and the hooks. If one of them takes over from the other, it
// comes first, so that the streams are not open in between.
func (p *Policy) setRules(next *config.Config) {
	hooksDecide := len(next.Hooks.OnPublish)+len(next.Hooks.OnPlay) > 0
	if hooksDecide {
		p.hooks.Configure(next.HookConfig())
		p.guard.Configure(next.ClientAccess)
		return
	}

	p.guard.Configure(next.ClientAccess)
	p.hooks.Configure(next.HookConfig())
}

// View returns what decides on clients now.
func (p *Policy) View() access.View {
	c := p.configs.Current()
	view := p.guard.View(c.Hooks.Config(), c.VHosts)
	view.Channels = c.ChannelStreams()

	return view
}

// IsGuarded reports whether the viewers of a stream need permission.
func (p *Policy) IsGuarded(stream lb.Stream) bool {
	return p.hooks.Decides(false) || p.guard.Audience(stream) != access.Everyone
}
