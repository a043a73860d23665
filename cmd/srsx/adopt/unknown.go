package adopt

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// A key that the table lacks stays at the origin, which sees only the peer's address. If it judges that address, or
// opens a port, it lets strangers in. So adopt goes on only if it knows that the key does neither.

var (
	// tuning matches the names of times, sizes and logs.
	tuning = regexp.MustCompile(`(?i)(timeout|interval|duration|delay|latency|size|buffer|window|bitrate|threads|log_?(level|file|dir|format))$`)
	// installation matches the variables with which scripts and images name the program itself.
	installation = regexp.MustCompile(`_(BINS?|BINARY|CONF|HOME|VERSION|IMAGE|TAG)$`)
)

// isHarmless reports whether a key that the table lacks can neither judge a client nor open a port.
func (p *plan) isHarmless(g given) bool {
	isVariable := g.place == ""

	switch {
	case g.value == "" || slices.Contains(p.harmless, g.name):
		return true
	case isVariable && installation.MatchString(g.name):
		return true
	default:
		return tuning.MatchString(g.name)
	}
}

// judgeUnknown reports the keys that the table lacks. Its error names all that may be guards.
func (p *plan) judgeUnknown() error {
	var harmless, guards []string
	for _, g := range p.unknown {
		if p.isHarmless(g) {
			harmless = appendNew(harmless, g.name)
		} else {
			guards = appendNew(guards, g.name)
		}
	}

	if len(guards) > 0 {
		return fmt.Errorf("%s: adopt does not know %s, which may be a guard. If none of these judges a client's address or opens a port, add -harmless %s",
			p.path, strings.Join(guards, ", "), strings.Join(slices.Concat(p.harmless, guards), ","))
	}

	if len(harmless) > 0 {
		p.note("Not understood: "+strings.Join(harmless, ", ")+".", "These stay at the origin. Check that they still work as you want.")
	}

	return nil
}
