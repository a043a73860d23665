package config

import (
	"fmt"
	"slices"
	"strings"

	"github.com/jedib0t/go-pretty/v6/text"
)

// Topic is a group of settings in the help and in the documentation.
type Topic struct {
	Title    string
	Settings []Setting
}

// Topics returns every setting of a peer once, the most used first. A setting that is not named
// here has the topic of the field before it in [Config].
func Topics() []Topic {
	mostUsed := strings.Fields("check dev rtmp http system-api data-dir node bootstrap-expect retry-join encrypt token register-token log-level")
	starts := [][2]string{
		{"Most used", ""},
		{"Listeners and addresses", "rtmp srt-default-streamid node static"},
		{"Access", "origin-allow player-list"},
		{"Cluster", "lb cluster bootstrap-expect"},
		{"Edge", "role"},
		{"Certificates for clients", "cert"},
		{"Redis", "redis-host"},
		{"Timing and shutdown", "ready-grace"},
		{"Default backend", "PROXY_DEFAULT_BACKEND_ENABLED"},
		{"Profiling", "GO_PPROF"},
	}
	topics := make([]Topic, len(starts))
	for i, start := range starts {
		topics[i].Title = start[0]
	}
	topics[0].Settings = make([]Setting, len(mostUsed))
	current := 0
	for _, s := range Settings[Config]() {
		startsHere := func(start [2]string) bool { return slices.Contains(strings.Fields(start[1]), s.name()) }
		if i := slices.IndexFunc(starts, startsHere); i >= 0 {
			current = i
		}
		if i := slices.Index(mostUsed, s.name()); i >= 0 {
			topics[0].Settings[i] = s
		} else {
			topics[current].Settings = append(topics[current].Settings, s)
		}
	}
	return topics
}

// Reloads reports whether SIGHUP applies a change of the setting.
func (s Setting) Reloads() bool { return s.reload }

// Help returns the text of "srsx agent -h", in 80 columns.
func Help() string {
	var b strings.Builder
	b.WriteString(`srsx agent - run a peer

  srsx agent -dev                       try it, with a built-in origin
  srsx agent -config srsx.yaml          the file's keys are the flags' names
  srsx agent -config srsx.yaml -check   validate and exit (also -format json)
  srsx agent -bootstrap-expect 3 -retry-join a,b,c -encrypt @key

A flag overrides the environment, then come .env, the file and the default.
`)
	topics := Topics()
	topics[0].Settings = slices.Insert(topics[0].Settings, 0, Setting{Flag: "config", Help: "configuration file (YAML)"})
	for _, topic := range topics {
		fmt.Fprintf(&b, "\n%s:\n", topic.Title)
		for _, s := range topic.Settings {
			s.writeHelp(&b)
		}
	}
	return b.String()
}

func (s Setting) writeHelp(b *strings.Builder) {
	const nameWidth, textWidth = 20, 56
	name := "--" + s.Flag
	help := s.Help
	if s.Default != "" {
		help += " (default: " + strings.ReplaceAll(s.Default, ",", ", ") + ")"
	}
	if s.Flag == "" {
		name = "$" + s.Env
	} else if s.Env != "" {
		help += " [$" + s.Env + "]"
	}
	if len(name) > nameWidth {
		fmt.Fprintf(b, "  %s\n", name)
		name = ""
	}
	for line := range strings.Lines(text.WrapSoft(help, textWidth)) {
		fmt.Fprintf(b, "  %-*s  %s\n", nameWidth, name, strings.TrimSpace(line))
		name = ""
	}
}
