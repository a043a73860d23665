package access

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/identify"
	"srsx/proxy/session/sessions"
)

// A comparison tries a sample of each pattern and of each pair of patterns, from each network that their
// rules name.
const (
	maxLines  = 20         // of each kind
	maxPaired = 64         // patterns with a star
	maxSteps  = 20_000_000 // networks that are tried on rules; a fraction of a second
)

// Effect is what a change does to clients, in lines for the operator.
type Effect struct {
	Opens, Closes []string
	Unmatched     []string // see [Config.Unmatched]
	Stays         []string // sessions and locks that the change seems to end, but does not
}

// Warnings returns all lines but those of Closes.
func (e Effect) Warnings() []string { return slices.Concat(e.Opens, e.Unmatched, e.Stays) }

const forRemoved = "for removed keys or secrets"

// IsRevocation reports whether a line of [Effect.Closes] says that a rule no longer takes some keys or secrets.
func IsRevocation(line string) bool { return strings.Contains(line, forRemoved) }

// Compare returns the effect of a change. open are the sessions from before it, and locks the streams whose locks
// may differ.
func Compare(before, after View, open []sessions.Info, locks ...lb.Stream) Effect {
	c := comparison{before: before, after: after, lost: make(map[[2]*rule]int)}
	for _, publish := range []bool{true, false} {
		c.publish = publish
		for _, s := range c.samples(locks) {
			c.compareStream(s)
		}
	}

	c.opens = append(c.opens, c.shownInputs(locks)...)

	effect := Effect{Opens: firstLines(c.opens, "opens"), Closes: firstLines(c.closes, "closes"), Unmatched: after.policy.unmatched()}
	if c.steps > maxSteps {
		effect.Opens = append(effect.Opens, "may open more: there are too many patterns and networks to compare them all; use srsx access explain")
	}

	staying := slices.DeleteFunc(slices.Clone(open), c.isLockedOut)
	if count := len(open) - len(staying); count > 0 {
		effect.Closes = append(effect.Closes, fmt.Sprintf("disconnects the viewers that have no key (%d)", count))
	}
	effect.Stays = append(c.stayingLocks(), c.stayingSessions(staying)...)

	return effect
}

func firstLines(lines []string, verb string) []string {
	if len(lines) <= maxLines {
		return lines
	}
	return append(lines[:maxLines], fmt.Sprintf("%s %d more", verb, len(lines)-maxLines))
}

// comparison is one call of [Compare].
type comparison struct {
	before, after View
	publish       bool
	opens, closes []string
	steps         int
	lost          map[[2]*rule]int // see lostCredentials
}

// samples returns the streams to try, sorted.
func (c *comparison) samples(locks []lb.Stream) []lb.Stream {
	streams := slices.Concat(locks, c.changedChannels())
	for _, p := range c.patterns() {
		s := p.sample()
		streams = append(streams, s)
		if !strings.HasPrefix(p.text, lb.DefaultVHost) {
			continue
		}
		for _, s.VHost = range c.after.VHosts { // one that is new leaves this pattern
			streams = append(streams, s)
		}
	}

	slices.SortFunc(streams, func(a, b lb.Stream) int {
		return cmp.Or(cmp.Compare(a.VHost, b.VHost), cmp.Compare(a.App, b.App), cmp.Compare(a.Name, b.Name))
	})
	return slices.Compact(streams)
}

func (c *comparison) patterns() (patterns []Pattern) {
	if c.before.policy == c.after.policy { // only keys have changed
		return nil
	}

	patterns = []Pattern{{"*"}}
	var starred []Pattern
	for _, r := range slices.Concat(c.before.policy.of(c.publish).rules, c.after.policy.of(c.publish).rules) {
		for _, p := range r.Match {
			if p.slip() != "" {
				continue
			}

			patterns = append(patterns, p)
			if len(starred) < maxPaired && strings.Contains(p.text, "*") && !slices.Contains(starred, p) {
				starred = append(starred, p)
			}
		}
	}

	for _, a := range starred {
		for _, b := range starred {
			if both, ok := overlap(a, b); ok {
				patterns = append(patterns, both)
			}
		}
	}
	return patterns
}

// overlap returns a pattern for names that start as a and end as b: paid/hd for paid/* and */hd.
func overlap(a, b Pattern) (both Pattern, ok bool) {
	start, _, _ := strings.Cut(a.text, "*")
	end := b.text[strings.LastIndexByte(b.text, '*')+1:]
	text := strings.ReplaceAll(start+"*"+end, "/*/", "/")
	return Pattern{text}, a.Matches(text) && b.Matches(text)
}

// networks returns those that the rules of a stream name, sorted.
func (c *comparison) networks(s lb.Stream) []netip.Prefix {
	found := make(map[netip.Prefix]bool)
	for _, v := range []View{c.before, c.after} {
		v.policy.of(c.publish).find(v.inForce(s), func(r *rule) bool {
			for _, network := range r.From {
				found[network] = true
			}
			return len(r.From) == 0
		})
	}
	return slices.SortedFunc(maps.Keys(found), netip.Prefix.Compare)
}

func (c *comparison) compareStream(s lb.Stream) {
	if c.steps > maxSteps {
		return
	}

	name := strings.TrimPrefix(s.VHost+"/"+s.App+"/"+s.Name, lb.DefaultVHost+"/")
	name = strings.ReplaceAll(name, anyText, "*")
	if name == "*/*" {
		name = "all streams without a narrower rule"
	}
	subject := name + " to " + directionOf(c.publish)

	networks := c.networks(s)
	if len(networks) == 0 {
		c.compareClients(s, netip.Prefix{}, subject)
		return
	}

	c.compareClients(s, netip.Prefix{}, subject+" from networks that no rule names")
	for _, network := range networks {
		c.steps += len(networks) + 100 // a lookup costs about as much as 100 networks
		if c.steps > maxSteps {
			return
		}
		c.compareClients(s, network, subject+" from "+network.String())
	}
}

func (c *comparison) compareClients(s lb.Stream, network netip.Prefix, subject string) {
	before := c.before.demandOf(s, c.publish, network)
	after := c.after.demandOf(s, c.publish, network)

	switch {
	case before.exceeds(after):
		c.opens = append(c.opens, fmt.Sprintf("opens %s (before: %s; now: %s)", subject, before, after))
	case after.exceeds(before):
		c.closes = append(c.closes, fmt.Sprintf("closes %s (before: %s; now: %s)", subject, before, after))
	}

	if count := c.lostCredentials(after, before); count > 0 {
		c.opens = append(c.opens, fmt.Sprintf("opens %s for new keys or secrets (%d)", subject, count))
	}
	if count := c.lostCredentials(before, after); count > 0 {
		c.closes = append(c.closes, fmt.Sprintf("closes %s %s (%d)", subject, forRemoved, count))
	}
}

// lostCredentials counts the keys and secrets that only the first of two demands for credentials takes.
func (c *comparison) lostCredentials(from, to demand) int {
	if !from.credential || !to.credential || from.refused || to.refused || from.rule == to.rule {
		return 0
	}

	pair := [2]*rule{from.rule, to.rule}
	count, known := c.lost[pair]
	if known || !from.rule.needsCredentials() {
		return count
	}

	for key := range from.rule.keys {
		if !to.rule.keys[key] {
			count++
		}
	}
	for _, secret := range from.rule.Secrets {
		if !slices.Contains(to.rule.Secrets, secret) {
			count++
		}
	}
	c.lost[pair] = count
	return count
}

// stayingLocks describes what stream keys make of a change of the section vhosts.
func (c *comparison) stayingLocks() (lines []string) {
	for _, vhost := range c.after.Listed() {
		was := slices.Contains(c.before.VHosts, vhost)
		is := slices.Contains(c.after.VHosts, vhost)
		switch {
		case was && !is:
			lines = append(lines, vhost+" stays a vhost while it has locked streams; revoke their keys, and run srsx key open for each")
		case !was && is && c.after.Keys.Inherits(vhost):
			lines = append(lines, fmt.Sprintf("the locks and keys of the default vhost also apply to %s; srsx key open %[1]s/APP/NAME ends one", vhost))
		}
	}
	return lines
}

// isLockedOut reports whether a lock ends a session.
func (c *comparison) isLockedOut(s sessions.Info) bool {
	if s.Publish || s.Kind.IsOwn() || !s.Grant.IsKeyless() {
		return false
	}

	_, isLocked := c.after.Keys.Lock(c.after.inForce(identify.Canonical(s.Stream)), false)

	return isLocked
}

// stayingSessions names the sessions that might not be admitted again.
func (c *comparison) stayingSessions(open []sessions.Info) (lines []string) {
	const maxNamed = 5
	named := make(map[bool][]string)
	counts := make(map[bool]int)
	for _, s := range open {
		if !c.stays(s) {
			continue
		}

		counts[s.Publish]++
		if counts[s.Publish] <= maxNamed {
			named[s.Publish] = append(named[s.Publish], fmt.Sprintf("%d (%s by %s from %s)", s.ID, s.Stream.Short(), s.Kind, s.Client.Addr()))
		}
	}

	if counts[true] > 0 {
		lines = append(lines, fmt.Sprintf("publishers that were admitted before stay on air (%d): %s; srsx session kick ID ends one",
			counts[true], strings.Join(named[true], ", ")))
	}
	if counts[false] > 0 {
		lines = append(lines, fmt.Sprintf("players that were admitted before stay (%d), but only until the show ends: %s; srsx session kick ID ends one. "+
			"An outside edge without a token serves new viewers until then", counts[false], strings.Join(named[false], ", ")))
	}
	return lines
}

func (c *comparison) stays(s sessions.Info) bool {
	isOwn := s.Kind.IsOwn()
	isPullByToken := s.Grant.By == proxy.ByEdge && s.Grant.Edge != ""
	if isOwn || isPullByToken || s.Grant.By == proxy.ByPreview {
		return false
	}

	client := netip.PrefixFrom(s.Client.Addr(), s.Client.Addr().BitLen())
	stream := identify.Canonical(s.Stream)
	before := c.before.demandOf(stream, s.Publish, client)
	after := c.after.demandOf(stream, s.Publish, client)
	if s.Kind.IsPolled() && after.locked { // its next playlist is checked
		return false
	}

	hasRuleCredential := s.Grant.By == proxy.ByRuleKey || s.Grant.By == proxy.BySignature
	return !after.isMetBy(s.Grant.By, before) || (hasRuleCredential && c.lostCredentials(before, after) > 0)
}
