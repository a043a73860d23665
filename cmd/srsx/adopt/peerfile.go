package adopt

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"srsx/cmd/srsx/command"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/inet"
)

// fields are the lines of a YAML mapping, in their order.
type fields []string

// add appends a key with one value, or with a list. It leaves out a key without values.
func (f *fields) add(key string, values ...string) {
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = quote(value)
	}

	if len(quoted) == 1 {
		*f = append(*f, key+": "+quoted[0])
	} else if len(quoted) > 1 {
		*f = append(*f, key+": ["+strings.Join(quoted, ", ")+"]")
	}
}

// inline returns the mapping on one line.
func (f *fields) inline() string { return "{" + strings.Join(*f, ", ") + "}" }

var plainScalar = regexp.MustCompile(`^[\w/][\w./-]*$`)

// quote writes a YAML scalar. Go's escapes are a subset of YAML's.
func quote(text string) string {
	if plainScalar.MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}

	return strconv.Quote(text)
}

// peerFile returns srsx.yaml. The origin is its last line, so that a script can append another.
func (p *plan) peerFile() string {
	var b strings.Builder
	section := func(head, indent string, lines ...string) {
		if len(lines) > 0 {
			fmt.Fprintf(&b, "\n%s\n%s%s\n", head, indent, strings.Join(lines, "\n"+indent))
		}
	}

	fmt.Fprintf(&b, "# Written by srsx adopt, from %s.\n", command.Printable(p.path))
	section("# The addresses that clients use.", "", p.listenerFields()...)
	section("# The console and the commands. Before you open this port to other hosts, set token, and register-token for their origins.", "", `system-api: "127.0.0.1:12025"`)
	section("# From the settings of "+p.product+".", "", p.settings...)

	if len(p.publish)+len(p.play) == 0 {
		section("# There are no address rules to carry over.", "", "access: {}")
	}
	section("# The first rule that fits a client decides.\naccess:", "  ", append(ruleLines("publish", p.publish), ruleLines("play", p.play)...)...)
	section("hooks:", "  ", p.hooks...)

	var entry fields
	if p.originIP.IsLoopback() {
		entry.add("id", "origin-1")
	} else {
		entry.add("id", "origin-"+p.originIP.String())
	}
	entry.add("kind", strings.ToLower(p.product))
	entry.add("address", p.originIP.String())
	entry = append(entry, p.origin...)
	section("origins:", "  - ", entry.inline())

	return b.String()
}

func (p *plan) listenerFields() (f fields) {
	var tlsOnly []string
	for _, flag := range listenerFlags() {
		if len(p.listeners[flag]) == 0 {
			if lb.IsStandard.Includes(flag) {
				f.add(flag, "off")
			}

			continue
		}

		f.add(flag, p.listeners[flag]...)
		if !p.hasPlainPort[flag] {
			tlsOnly = append(tlsOnly, flag)
		}
	}

	f.add("cert", p.certs...)
	f.add("cert-key", p.keys...)
	f.add("tls-only", tlsOnly...)
	f.add("vhosts", p.vhosts...)

	return f
}

// listenerFlags returns them in the order of the settings.
func listenerFlags() (flags []string) {
	for _, s := range config.Settings[config.Config]() {
		if lb.AnyTrait.Includes(s.Flag) {
			flags = append(flags, s.Flag)
		}
	}

	return flags
}

func ruleLines(direction string, rules []rule) (lines []string) {
	for _, r := range rules {
		var f fields
		f.add("match", strings.Fields(r.match)...)
		f.add("from", networkTexts(r.from)...)
		if r.deny {
			f.add("allow", "none")
		} else {
			f.add("allow", "all")
		}

		lines = append(lines, "  - "+f.inline())
	}

	if len(lines) == 0 {
		return nil
	}

	return append([]string{direction + ":"}, lines...)
}

// networkTexts writes a single address without its prefix length.
func networkTexts(networks inet.Networks) (texts []string) {
	for _, network := range networks {
		if network.IsSingleIP() {
			texts = append(texts, network.Addr().String())
		} else {
			texts = append(texts, network.String())
		}
	}

	return texts
}
