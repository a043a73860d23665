package access

import (
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/identify"
)

// Rule decides for the streams of Match and the clients of From. Without Keys and Secrets it admits
// them all. With both, either is enough.
type Rule struct {
	Match   []Pattern         // empty: all streams
	From    identify.Networks // empty: all clients
	Deny    bool              // refuse them all
	Keys    []string          // valid values of the parameter "key"
	Secrets []string          // verify signed addresses; the first one signs
}

// Pattern matches app/name or vhost/app/name. A star stands for any text, slashes included.
type Pattern struct{ literal, stem *regexp.Regexp }

// NewPattern compiles a pattern.
func NewPattern(text string) Pattern {
	compile := func(text string) *regexp.Regexp {
		quoted := regexp.QuoteMeta(string([]rune(text))) // a regexp must be UTF-8
		return regexp.MustCompile("(?s)^" + strings.ReplaceAll(quoted, `\*`, ".*") + "$")
	}
	text = identify.Unescape(text)
	return Pattern{literal: compile(text), stem: compile(stemOf(text))}
}

// stemOf cuts a path at the first dot of its last part.
func stemOf(path string) string {
	start := strings.LastIndexByte(path, '/') + 1
	name, _, _ := strings.Cut(path[start:], ".")
	return path[:start] + name
}

// reading is how an origin compares names.
type reading int

const (
	literally reading = iota
	byStem            // to SRS, cam, cam.1 and cam.2 are one stream
)

func (p Pattern) matches(s lb.Stream, how reading) bool {
	pattern, path := p.literal, s.App+"/"+s.Name
	if how == byStem {
		pattern, path = p.stem, stemOf(path)
	}
	return pattern.MatchString(path) || pattern.MatchString(s.VHost+"/"+path)
}

func (r Rule) covers(s lb.Stream, how reading) bool {
	return len(r.Match) == 0 || slices.ContainsFunc(r.Match, func(p Pattern) bool { return p.matches(s, how) })
}

func (r Rule) appliesTo(client netip.Addr) bool { return len(r.From) == 0 || r.From.Contains(client) }

// reachable returns the rules that decide on a stream for at least some clients.
func reachable(rules []Rule, s lb.Stream, how reading) (found []Rule) {
	for _, r := range rules {
		if r.covers(s, how) {
			if found = append(found, r); len(r.From) == 0 {
				break
			}
		}
	}
	return found
}
