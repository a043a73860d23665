package access

import (
	"net/netip"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/hook"
	"srsx/proxy/gate/streamkey"
)

// View is all that decides on the clients of one peer at one time. It is immutable.
type View struct {
	Keys     streamkey.Keys
	VHosts   []string // as configured
	Channels Channels // optional

	policy *policy
	hooks  hook.Config
}

// View returns the guard's current rules and keys, with the other parts of the configuration.
func (g *Guard) View(hooks hook.Config, vhosts []string) View {
	return View{Keys: g.Keys().Snapshot(), VHosts: vhosts, policy: g.policy.Load(), hooks: hooks}
}

// NewView returns the view of a configuration that need not be in force.
func NewView(config Config, hooks hook.Config, vhosts []string, keys streamkey.Keys) View {
	return View{Keys: keys, VHosts: vhosts, policy: newPolicy(config), hooks: hooks}
}

// Listed returns the vhosts in force: the configured ones, and then those that stay because of their locks.
func (v View) Listed() []string {
	listed := slices.Clone(v.VHosts)
	for _, vhost := range v.Keys.LockedVHosts() {
		if vhost != lb.DefaultVHost && !slices.Contains(listed, vhost) {
			listed = append(listed, vhost)
		}
	}
	return listed
}

// inForce returns a stream in the vhost that its host name leads to.
func (v View) inForce(s lb.Stream) lb.Stream {
	if s.VHost == lb.DefaultVHost || strings.Contains(s.VHost, anyText) {
		return s
	}
	if !slices.Contains(v.VHosts, s.VHost) && !slices.Contains(v.Listed(), s.VHost) {
		s.VHost = lb.DefaultVHost
	}
	return s
}

// ReliesOnLock reports whether the end of a stream's lock could admit a client that is refused now.
func (v View) ReliesOnLock(s lb.Stream, publish bool) bool {
	vhosts := []string{s.VHost}
	if s.VHost == lb.DefaultVHost {
		vhosts = append(vhosts, slices.DeleteFunc(v.Listed(), func(vhost string) bool { return !v.Keys.Inherits(vhost) })...)
	} else if !slices.Contains(v.VHosts, s.VHost) {
		return true // only locks keep this vhost in force
	}

	list := v.policy.of(publish)
	stem := s // its rule also guards the other names that share the lock
	stem.Name, _, _ = strings.Cut(s.Name, ".")

	return slices.ContainsFunc(vhosts, func(vhost string) bool {
		s.VHost = vhost
		stem.VHost = vhost

		return list.admitsWithoutCredentials(s) || list.admitsWithoutCredentials(stem)
	})
}

// admitsWithoutCredentials reports whether the clients of any network need neither a key nor a signature.
func (l *ruleList) admitsWithoutCredentials(s lb.Stream) bool {
	isOpen := func(r *rule) bool { return !r.Deny && !r.needsCredentials() }

	decisive := l.find(s, func(r *rule) bool { return isOpen(r) || len(r.From) == 0 })
	if decisive == nil {
		return len(l.rules) == 0
	}

	return isOpen(decisive)
}

// demand is what a client must do to be admitted.
type demand struct {
	rule       *rule // never nil
	refused    bool
	credential bool // by the rule or a lock
	locked     bool
	hook       bool
	strictHook bool // its failure refuses the client
}

func (v View) demandOf(s lb.Stream, publish bool, network netip.Prefix) demand {
	s = v.inForce(s)
	list := v.policy.of(publish)
	d := demand{rule: list.find(s, func(r *rule) bool { return r.coversNetwork(network) })}
	if d.rule == nil {
		d.rule = &rule{Deny: len(list.rules) > 0}
	}

	_, isChannel := v.Channels[s]
	d.refused = d.rule.Deny || (publish && isChannel)
	_, d.locked = v.Keys.Lock(s, publish)
	d.credential = d.locked || d.rule.needsCredentials()
	d.hook = len(map[bool][]string{true: v.hooks.OnPublish, false: v.hooks.OnPlay}[publish]) > 0
	d.strictHook = d.hook && !v.hooks.FailOpen
	return d
}

// exceeds reports whether d keeps out a kind of client that other admits.
func (d demand) exceeds(other demand) bool {
	if d.refused || other.refused {
		return !other.refused
	}

	addsCredential := d.credential && !other.credential
	addsHook := d.hook && !other.hook
	addsStrictness := d.strictHook && !other.strictHook
	return addsCredential || addsHook || addsStrictness
}

// isMetBy reports whether a client would still be admitted as it was under an earlier demand.
func (d demand) isMetBy(basis proxy.Basis, earlier demand) bool {
	if basis == proxy.ByStreamKey || basis == proxy.ByEdge {
		earlier.credential = true
	}
	return !d.exceeds(earlier)
}

func (d demand) String() string {
	if d.refused {
		return "refused"
	}

	var needs []string
	switch {
	case len(d.rule.Secrets) > 0:
		needs = append(needs, "a signature or a key")
	case d.credential:
		needs = append(needs, "a key")
	}
	switch {
	case d.strictHook:
		needs = append(needs, "the hook's consent")
	case d.hook:
		needs = append(needs, "the hook's consent while it answers")
	}

	if len(needs) == 0 {
		return "open"
	}
	return "needs " + strings.Join(needs, ", and ")
}
