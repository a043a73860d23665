package access

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/gate/identify"
	"srsx/proxy/inet"
)

// anyText stands for a star in a sample. No name or pattern has it, so only another star matches it.
const anyText = "\x00"

// sample returns a stream that stands for all that the pattern matches.
func (p Pattern) sample() lb.Stream {
	path := strings.ReplaceAll(p.text, "*", anyText)
	s := lb.Stream{VHost: lb.DefaultVHost}

	first, rest, _ := strings.Cut(path, "/")
	isHost := first == lb.DefaultVHost || strings.Contains(first, ".")
	if isHost && strings.ContainsAny(rest, "/"+anyText) {
		s.VHost = first
		path = rest
	}

	at := strings.LastIndexByte(path, '/')
	s.App = anyText
	s.Name = path[at+1:]
	if at >= 0 {
		s.App = path[:at]
	}
	return s
}

// coversNetwork reports whether a rule applies to a whole network. The zero network stands for the clients
// that no rule names.
func (r *rule) coversNetwork(network netip.Prefix) bool {
	return len(r.From) == 0 || slices.ContainsFunc(r.From, func(own netip.Prefix) bool {
		return own.Bits() <= network.Bits() && own.Contains(network.Addr())
	})
}

// Unmatched describes the rules and patterns that will never decide on a client. Each text starts with its
// place in the configuration, such as "access: play[0]: ".
func (c Config) Unmatched() []string { return newPolicy(c).unmatched() }

func (l *ruleList) unmatched() (found []string) {
	for i := range l.rules {
		r := &l.rules[i]
		patterns := r.Match
		if len(patterns) == 0 {
			patterns = []Pattern{{"*"}}
		}

		for _, p := range patterns {
			if why := l.whyUnmatched(r, p); why != "" && len(found) < maxLines {
				found = append(found, fmt.Sprintf("access: %s[%d]: %+q can never match a stream: %s", l.direction, i, p.text, why))
			}
		}
	}
	return found
}

var (
	// foreignSyntax matches what regular expressions, shells and web frameworks use in their patterns.
	foreignSyntax = regexp.MustCompile(`[\^$\[\]{}|\\<>]|^[~!]|/[(:#%]|(^|/)\.[*+]|\.\+|/\+$`)
	hostAndPort   = regexp.MustCompile(`^[^/]+:\d+/`)
	invisible     = regexp.MustCompile(`[\pC\pZ]`)
)

// slip says why a pattern matches no name of a stream, or returns "".
func (p Pattern) slip() string {
	switch {
	case foreignSyntax.MatchString(p.text):
		return "only * is special in a pattern, and all else is taken literally; write a list such as [paid/*, gold/*]"
	case strings.ContainsAny(p.text, ",;"):
		return "it is one pattern; write several as [paid/*, gold/*], without quotes around both"
	case hostAndPort.MatchString(p.text):
		return "a vhost has no port"
	case invisible.MatchString(p.text):
		return "it has an invisible character"
	case identify.TrimMediaExt(p.text) != p.text:
		return "it guards one address at most, and no other format; leave out the extension"
	default:
		return ""
	}
}

// whyUnmatched returns "" for a pattern that can decide.
func (l *ruleList) whyUnmatched(r *rule, p Pattern) string {
	if why := p.slip(); why != "" {
		return why
	}

	if earlier := l.shadowOf(r, p); earlier != nil {
		return fmt.Sprintf("%s[%d] comes first and decides for the same streams and clients; put the narrower rule first", l.direction, earlier.number-1)
	}
	return ""
}

// shadowOf returns an earlier rule if those leave no client to a pattern of r.
func (l *ruleList) shadowOf(r *rule, p Pattern) (earlier *rule) {
	s := p.sample()
	if s.VHost == lb.DefaultVHost && !strings.HasPrefix(p.text, lb.DefaultVHost) {
		s.VHost = anyText
	}

	networks := r.From
	if len(networks) == 0 {
		networks = inet.Networks{netip.PrefixFrom(netip.IPv4Unspecified(), 0), netip.PrefixFrom(netip.IPv6Unspecified(), 0)}
	}

	for _, network := range networks {
		earlier = l.find(s, func(other *rule) bool { return other.coversNetwork(network) })
		if earlier == nil || earlier.number >= r.number {
			return nil
		}
	}
	return earlier
}
