package config

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"reflect"
	"slices"
	"strings"

	"srsx/proxy/admin/client"
)

// EffectiveSections returns all sections with their sources, and without secrets.
func (c *Config) EffectiveSections() (sections []client.ConfigSection) {
	byKey := c.byKey()
	for _, name := range slices.Sorted(maps.Keys(byKey)) {
		s := client.ConfigSection{Name: name, Source: cmp.Or(c.places[name], "default"), Text: printer{hideSecret}.section(name, byKey[name])}
		if c.IsShared(name) {
			s.Source = "shared"
			s.Replaces = c.places[name]
		}
		sections = append(sections, s)
	}
	return sections
}

// EffectiveSettings returns all settings with their sources, and without secrets. Those that a reload
// cannot change come from started, the configuration at the start of the process.
func (c *Config) EffectiveSettings(started *Config) (settings []client.ConfigSetting) {
	for _, s := range Settings[Config]() {
		from := c.inForce(s, started)
		v := from.values[s.name()]
		setting := client.ConfigSetting{
			Name: s.name(), Value: from.shownValue(s), Source: cmp.Or(v.place, v.name, "default"), Restart: v.text != c.values[s.name()].text,
		}
		if s.Flag != "check" {
			settings = append(settings, setting)
		}
	}
	return settings
}

// inForce returns the configuration whose value of a setting is in force.
func (c *Config) inForce(s Setting, started *Config) *Config {
	if s.Reloads {
		return c
	}
	return started
}

func (c *Config) shownValue(s Setting) string {
	text := c.values[s.name()].text
	switch {
	case s.Secret && text != "" && !strings.HasPrefix(text, "@"):
		return hideSecret(text)
	case !s.Secret && s.field.Type.Kind() == reflect.String: // validation may have completed it
		return cmp.Or(reflect.ValueOf(c).Elem().FieldByIndex(s.field.Index).String(), text)
	case s.field.Type == reflect.TypeFor[Addresses]():
		addresses, _ := parseListeners(text) // validated
		return cmp.Or(strings.Join(addresses, ","), text)
	default:
		return text
	}
}

// equalSettings are the settings that change what happens to a stream, whichever peer a client uses.
func equalSettings() []string {
	return []string{
		"slow-start", "origin-ttl", "origin-max-connections", "origin-max-mbps", "rebalance-interval",
		"srt-default-streamid", "srt-default-app", "srt-default-mode",
	}
}

// Digests returns a digest of each section and setting that should be equal on all peers. They derive
// from secrets, so they are only for other peers. started is as for EffectiveSettings.
func (c *Config) Digests(started *Config) map[string]string {
	digests := maps.Clone(c.digests)
	for _, name := range SharedSections() {
		if c.IsShared(name) {
			digests[name] = c.shared.config.sectionDigest(name)
		}
	}
	for _, s := range Settings[Config]() {
		if slices.Contains(equalSettings(), s.name()) {
			value := reflect.ValueOf(c.inForce(s, started)).Elem().FieldByIndex(s.field.Index)
			lines, _ := printer{}.value(value, "")
			digests[s.name()] = digestOf(lines[0])
		}
	}
	return digests
}

// digestSections stores the digests of the file's sections, while its secrets are as they were read.
func (c *Config) digestSections() {
	c.digests = make(map[string]string)
	for _, name := range SharedSections() {
		c.digests[name] = c.sectionDigest(name)
	}
}

// sectionDigest ignores what has no effect: the order of vhosts and origins, and whether a secret is
// in a file.
func (c *Config) sectionDigest(name string) string {
	s := c.Sections
	s.VHosts = slices.Sorted(slices.Values(s.VHosts))
	s.Origins = slices.SortedFunc(slices.Values(s.Origins), func(a, b Origin) int { return cmp.Compare(a.ID, b.ID) })
	p := printer{func(text string) string { return text }}
	if name == "access" { // the other sections hold their secrets
		p.secret = func(text string) string {
			secret, _ := ReadSecret(text) // validation has just read it
			return secret
		}
	}
	return digestOf(p.section(name, s.byKey()[name]))
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:12])
}
