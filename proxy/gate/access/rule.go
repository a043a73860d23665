package access

import (
	"crypto/sha256"
	"net/netip"
	"slices"

	"srsx/lb"
	"srsx/proxy/inet"
)

// Rule decides for the streams of Match and the clients of From. Without Keys, Secrets and
// NeedsKey it admits them all. Otherwise a key, a signature or a stream key is enough.
type Rule struct {
	Match   []Pattern     // empty: all streams
	From    inet.Networks // empty: all clients
	Deny    bool          // refuse them all
	Keys    []string      // valid values of the parameter "key"
	Secrets []string      // verify signed addresses; the first one signs
	// NeedsKey admits only clients with a stream key, also to streams that have none.
	NeedsKey bool
}

// keyDigest stands for a key in a map. The time of a lookup then reveals nothing about the keys.
type keyDigest [sha256.Size]byte

func digestOf(key string) keyDigest { return sha256.Sum256([]byte(key)) }

// rule is a [Rule] in its list.
type rule struct {
	Rule

	number int // from 1
	keys   map[keyDigest]bool
}

func (r *rule) appliesTo(client netip.Addr) bool { return len(r.From) == 0 || r.From.Contains(client) }

// selects reports whether the rule admits only some clients.
func (r *rule) selects() bool { return len(r.From) > 0 || r.needsCredentials() }

func (r *rule) needsCredentials() bool { return r.NeedsKey || len(r.Keys)+len(r.Secrets) > 0 }

// ruleList holds the rules of one direction. It is immutable.
type ruleList struct {
	direction string
	rules     []rule
	byName    index
	byStem    index // the patterns with a dot in their name, cut before it
	keys      map[keyDigest]bool

	hasNetworks bool // a rule has From
}

func newRuleList(direction string, rules []Rule) *ruleList {
	l := &ruleList{direction: direction, byName: index{}, byStem: index{}, keys: map[keyDigest]bool{}}
	for i, r := range rules {
		keys := make(map[keyDigest]bool, len(r.Keys))
		for _, key := range r.Keys {
			keys[digestOf(key)] = true
			l.keys[digestOf(key)] = true
		}
		l.hasNetworks = l.hasNetworks || len(r.From) > 0
		l.rules = append(l.rules, rule{Rule: r, number: i + 1, keys: keys})
		if len(r.Match) == 0 {
			l.byName.add(indexed{Pattern: Pattern{"*"}, rule: i})
		}
		for _, p := range r.Match {
			l.byName.add(indexed{Pattern: p, rule: i})
			if stem, ext := splitStem(p.text); ext != "" {
				l.byStem.add(indexed{Pattern: Pattern{stem}, rule: i, ext: ext})
			}
		}
	}
	return l
}

// nameOf returns a stream as patterns see it: vhost/app/name, and app/name.
func nameOf(s lb.Stream) (full, short string) {
	full = s.VHost + "/" + s.App + "/" + s.Name
	return full, full[len(s.VHost)+1:]
}

// find returns the first rule for a stream that is accepted, or nil.
func (l *ruleList) find(s lb.Stream, accept func(*rule) bool) *rule {
	full, short := nameOf(s)
	first := len(l.rules)
	l.byName.lists(full, func(list []indexed) {
		for _, entry := range list {
			if entry.rule >= first {
				return
			}
			matches := entry.Matches(short) || entry.Matches(full)
			if matches && accept(&l.rules[entry.rule]) {
				first = entry.rule
			}
		}
	})
	if first == len(l.rules) {
		return nil
	}
	return &l.rules[first]
}

// covers reports whether a rule matches a stream.
func (l *ruleList) covers(r *rule, s lb.Stream) bool {
	return l.find(s, func(other *rule) bool { return other == r }) != nil
}

// reachable returns the rules that decide on a stream for at least some clients, up to a limit.
func (l *ruleList) reachable(s lb.Stream) (found []*rule) {
	const maxRules = 256
	after := 0
	for len(found) < maxRules {
		r := l.find(s, func(r *rule) bool {
			needsOnlyAddress := len(r.From) > 0 && !r.needsCredentials()
			return r.number > after && !needsOnlyAddress
		})
		if r == nil {
			break
		}
		found = append(found, r)
		if len(r.From) == 0 {
			break
		}
		after = r.number
	}
	return found
}

// siblings returns the names that differ from a stream's only from the first dot on, as far as rules
// can tell them apart: the name without the dots, and those that patterns spell out. To SRS before
// 7.0.109, cam, cam.1 and cam.2 are one stream.
func (l *ruleList) siblings(s lb.Stream) (names []lb.Stream) {
	stem := s
	stem.Name, _ = splitStem(s.Name)
	if stem != s && stem.Name != "" {
		names = append(names, stem)
	}
	if len(l.byStem) == 0 {
		return names
	}
	full, short := nameOf(stem)
	var exts []string
	l.byStem.lists(full, func(list []indexed) {
		for _, entry := range list {
			if entry.Matches(short) || entry.Matches(full) {
				exts = append(exts, entry.ext)
			}
		}
	})
	slices.Sort(exts)
	for _, ext := range slices.Compact(exts) {
		if stem.Name+ext != s.Name {
			names = append(names, lb.Stream{VHost: s.VHost, App: s.App, Name: stem.Name + ext})
		}
	}
	return names
}
