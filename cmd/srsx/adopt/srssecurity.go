package adopt

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/origin/kind"
)

// SRS 8 also takes its address rules from variables. They hold for all vhosts, and any rule among them replaces all
// rules of the file.

// securityPaths returns the keys of those variables.
func securityPaths() []string {
	return strings.Fields("vhost.security.enabled vhost.security.allow_publish vhost.security.allow_play vhost.security.deny_publish vhost.security.deny_play")
}

// checkSecurityVariables fails if it is not certain which rules SRS applies.
func (s *srsPlanner) checkSecurityVariables() error {
	var set []string
	for _, path := range securityPaths() {
		if name, words := s.variable(path); len(words) > 0 {
			set = append(set, name)
		}
	}
	if len(set) == 0 {
		return nil
	}

	names := strings.Join(set, ", ")
	hasOwnRules := slices.ContainsFunc(s.sites, func(vhost *directive) bool { return vhost.get("security").isOn() })

	switch {
	case !s.newest.Has(kind.Version{8}):
		s.danger("SRS before version 8 ignores "+names+", and so does adopt.", "To give those rules an effect, write them into the file, and run adopt again.")
		return nil
	case hasOwnRules && !s.oldest.Has(kind.Version{8}):
		return fmt.Errorf("SRS 8 applies %s in place of the rules in %s, and earlier versions do not; name yours with -server-version", names, s.path)
	default:
		return s.requireDefaultVHost("vhost.security.enabled")
	}
}

// requireDefaultVHost fails if a variable turns a guard on, and the file has no vhost that stands for all other names.
func (s *srsPlanner) requireDefaultVHost(path string) error {
	hasDefault := slices.ContainsFunc(s.sites, func(vhost *directive) bool { return vhost.arg(0) == defaultVHost })
	if variable, words := s.variable(path); !hasDefault && slices.Contains(words, "on") {
		return fmt.Errorf("%s also guards clients for which %s has no vhost; add vhost %s { } to that file", variable, s.path, defaultVHost)
	}

	return nil
}

// securityOf returns the block security of a vhost, as the variables change it.
func (s *srsPlanner) securityOf(vhost *directive) *directive {
	if !s.newest.Has(kind.Version{8}) {
		return vhost.get("security")
	}

	var rules []*directive
	for _, verb := range []string{"allow", "deny"} {
		for _, direction := range []string{"publish", "play"} {
			variable, clients := s.variable("vhost.security." + verb + "_" + direction)
			for _, client := range clients {
				rules = append(rules, &directive{name: verb, args: []string{direction, client}, variable: variable})
			}
		}
	}

	if len(rules) == 0 {
		rules = slices.Concat(vhost.get("security").all("allow"), vhost.get("security").all("deny"))
	}

	enabled := &directive{name: "enabled", args: []string{cmp.Or(s.values(vhost, "security.enabled")...)}}

	return &directive{name: "security", children: append(rules, enabled)}
}
