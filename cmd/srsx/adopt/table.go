package adopt

import (
	"fmt"
	"slices"
	"strings"

	"srsx/proxy/origin/kind"
)

// table classifies every key of one product. Its text has sections, and lines of keys with an optional prefix:
//
//	[CLASS] ADVICE
//	PREFIX: NAME NAME@SINCE=DEFAULT NAME*
//
// The classes are:
//
//	carried   the planner gives it to the peer, or fails
//	harmless  it stays at the origin, and works there as before
//	tied      it works with one origin; the report has the advice
//	error     adopt fails with the advice
//
// The last two count only if the key is in use.
type table map[string]entry // by fold of the key

type entry struct {
	class, advice string
	since         kind.Version
	fallback      string // the server's default
}

// fold gives a key and its variable the same spelling.
func fold(key string) string { return strings.ToLower(strings.ReplaceAll(key, ".", "_")) }

func parseTable(text string) table {
	t := make(table)

	var section entry
	for line := range strings.SplitSeq(text, "\n") {
		if strings.HasPrefix(line, "[") {
			section.class, section.advice, _ = strings.Cut(line[1:], "]")
			section.advice = strings.TrimSpace(section.advice)
		} else if !strings.HasPrefix(line, "#") {
			t.addLine(line, section)
		}
	}

	return t
}

func (t table) addLine(line string, section entry) {
	prefix := ""
	for word := range strings.FieldsSeq(line) {
		if block, isPrefix := strings.CutSuffix(word, ":"); isPrefix {
			prefix = block + "."
			continue
		}

		word, section.fallback, _ = strings.Cut(word, "=")
		name, since, _ := strings.Cut(word, "@")
		section.since = kind.ParseVersion(since + ".0.0")
		t[fold(prefix+name)] = section
	}
}

// find also knows the blocks that have known keys.
func (t table) find(key string) (e entry, isKnown bool) {
	key = fold(key)
	e, isKnown = t[key]
	if isKnown {
		return e, true
	}

	for other, e := range t {
		if prefix, isPattern := strings.CutSuffix(other, "*"); isPattern && strings.HasPrefix(key, prefix) {
			return e, true
		}

		isKnown = isKnown || strings.HasPrefix(other, key+"_")
	}

	return entry{}, isKnown
}

// given is a key of the server's file, or a variable.
type given struct {
	key   string // as in the table
	name  string // as the operator knows it
	value string
	place string // FILE:LINE; empty for a variable
}

func (g given) isInUse(e entry) bool {
	return !slices.Contains([]string{"", "off", "no", "false", "[]", e.fallback}, strings.ToLower(g.value))
}

// judge looks all that the server is given up in the table.
func (p *plan) judge(all []given) error {
	var advices []string
	tied := make(map[string][]string) // names by advice

	for _, g := range all {
		e, isKnown := p.table.find(g.key)
		if isKnown && g.place == "" {
			p.inherited = append(p.inherited, g.name)
		}

		switch {
		case !isKnown:
			p.unknown = append(p.unknown, g)
		case e.class == "error" && g.isInUse(e):
			return fmt.Errorf("%s: %s", strings.TrimPrefix(g.place+": "+g.name, ": "), e.advice)
		case e.advice != "" && g.isInUse(e):
			advices = appendNew(advices, e.advice)
			tied[e.advice] = appendNew(tied[e.advice], strings.TrimSuffix(g.name, ".enabled"))
		}
	}

	for _, advice := range advices {
		p.tie("You use "+strings.Join(tied[advice], ", ")+".", advice)
	}

	return nil
}

func appendNew(list []string, item string) []string {
	if slices.Contains(list, item) {
		return list
	}

	return append(list, item)
}
