package adopt

import (
	"cmp"
	_ "embed"
	"fmt"
	"strings"

	"srsx/proxy/origin/kind"
)

//go:embed srs.keys
var srsKeys string

// judgeKeys finds the version, and applies the table to all directives and variables.
func (s *srsPlanner) judgeKeys() error {
	all := s.directivesIn(s.root, "")

	last := "8"
	if len(s.unended) > 0 {
		last = "6.0.134" // later versions refuse such a line
	}

	for _, d := range s.unended {
		if !series(last).newest.Has(series(s.serverVersion).oldest) {
			return fmt.Errorf("%s: %.64q lacks its semicolon, so SRS %s does not run this file", d.place(), d.name, s.serverVersion)
		}

		s.danger(fmt.Sprintf("%s: %.64q lacks its semicolon. SRS takes the next line for more arguments, and so does adopt.", d.place(), d.name),
			"If that line is a directive, it has no effect today. To give it one, add the semicolon and run adopt again.")
	}

	first := "4"
	if !s.hasFile {
		first = "5" // it has brought the variables
	}

	err := s.chooseVersions(all, first, last)
	if err != nil {
		return err
	}

	for _, variable := range s.environ {
		name, value, _ := strings.Cut(variable, "=")
		if key, isOwn := strings.CutPrefix(name, "SRS_"); isOwn && value != "" && s.readsVariables() {
			all = append(all, given{key: key, name: name, value: value})
		}
	}

	s.unset("config.file") // it wins over -c

	return s.judge(all)
}

func (s *srsPlanner) readsVariables() bool { return s.newest.Has(kind.Version{5}) }

// directivesIn lists a block and those within it. What is within a block that is off has no value.
func (s *srsPlanner) directivesIn(block *directive, prefix string) (all []given) {
	for _, d := range block.children {
		if d.name == "include" {
			continue
		}

		if d.strays > 0 {
			s.unended = append(s.unended, d)
		}

		key := prefix + d.name
		g := given{key: key, name: strings.TrimPrefix(key, "vhost."), value: d.arg(0), place: d.place()}
		if _, isKnown := s.table.find(key); isKnown {
			all = append(all, g)
			if d.strays == 0 { // else its block is that of the next line, which has no effect
				all = append(all, s.directivesIn(d, key+".")...)
			}

			continue
		}

		if d.get("enabled").arg(0) != "off" {
			g.value = cmp.Or(g.value, "on") // a block, or a directive without arguments
		}
		all = append(all, g)
	}

	if block.get("enabled").arg(0) == "off" {
		for i := range all {
			all[i].value = ""
		}
	}

	return all
}
