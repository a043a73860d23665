package config

import (
	"fmt"
	"slices"
	"strings"

	"srsx/cmd/srsx/command"
)

// Topic is a group of settings in the help and in the documentation.
type Topic struct {
	Title    string
	Settings []Setting
}

// Topics returns every visible setting of a peer once, the most used first. A setting that is not named
// here has the topic of the field before it in [Config].
func Topics() []Topic {
	mostUsed := strings.Fields("check dev rtmp http system-api data-dir node bootstrap-expect join retry-join encrypt token register-token log-level")
	starts := [][2]string{
		{"Most used", ""},
		{"Listeners and addresses", "rtmp srt-default-streamid node static"},
		{"Access", "origin-allow player-list"},
		{"Cluster", "lb cluster bootstrap-expect"},
		{"Edge", "role"},
		{"Certificates for clients", "cert"},
		{"Redis", "redis-host"},
		{"Timing and shutdown", "ready-grace"},
		{"Capacity", "origin-max-connections"},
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

// WhichCertificate tells apart two flags with similar names.
const WhichCertificate = "The agent takes two kinds of certificate:\n" +
	"- `-cert` or `-acme`: HTTPS and RTMPS for viewers and encoders.\n" +
	"- `-tls-cert`: optional mutual TLS between peers. `srsx tls` creates these."

// Help lists the settings for "srsx agent -h", in 80 columns.
func Help() string {
	var b strings.Builder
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

	b.WriteString(command.HelpEntry(name, help))
}
