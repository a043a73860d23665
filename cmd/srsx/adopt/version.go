package adopt

import (
	"fmt"
	"strings"

	"srsx/proxy/origin/kind"
)

// versions are those that the server may have. The copy must start on the oldest. Defaults are those of
// the newest, which opens the most ports.
type versions struct{ oldest, newest kind.Version }

// series returns all versions that start with a text such as 5 or 1.17.
func series(text string) versions {
	return versions{oldest: kind.ParseVersion(text + ".0.0"), newest: kind.ParseVersion(text + ".999.999")}
}

// chooseVersions narrows the versions from first to last, which the table covers, by the flag or by the keys.
func (p *plan) chooseVersions(all []given, first, last string) error {
	covered := versions{oldest: series(first).oldest, newest: series(last).newest}

	p.versions = covered
	p.assumed = fmt.Sprintf("%s %s to %s", p.product, first, last)
	if p.serverVersion != "" {
		p.versions = series(p.serverVersion)
		p.assumed = p.product + " " + p.serverVersion
	}

	if !p.newest.Has(covered.oldest) {
		return fmt.Errorf("adopt knows %s from version %s on; upgrade it first", p.product, first)
	}
	if !covered.newest.Has(p.oldest) {
		p.danger("adopt knows the defaults of "+p.product+" only up to version "+last+".", "After the switch, look for further ports with ss -ltunp.")
	}

	for _, g := range all {
		e, _ := p.table.find(g.key)
		if g.place == "" || p.oldest.Has(e.since) { // a server ignores the variables that it does not know
			continue
		}

		since := strings.ReplaceAll(e.since.String(), ".0", "")
		if !p.newest.Has(e.since) {
			return fmt.Errorf("%s: %s needs version %s, so %s does not run this file", g.place, g.name, since, p.assumed)
		}

		p.oldest = e.since
		if p.serverVersion == "" {
			p.assumed = fmt.Sprintf("%s %s or later, because the file has %s, with the defaults of %s", p.product, since, g.name, last)
		}
	}

	return nil
}

// mayHave reports whether the newest of the versions knows a key, and surelyHas whether all do.
func (p *plan) mayHave(key string) bool   { return p.newest.Has(p.table[fold(key)].since) }
func (p *plan) surelyHas(key string) bool { return p.oldest.Has(p.table[fold(key)].since) }

func (p *plan) defaultOf(key string) string { return p.table[fold(key)].fallback }
