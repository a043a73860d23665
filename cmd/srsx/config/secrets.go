package config

import (
	"net/url"
	"reflect"
	"slices"
	"strings"

	"srsx/proxy/gate/identify"
)

// minKeyInAddress is the length in bytes from which a part of a secret address or query counts as a secret itself.
// Shorter parts are mostly names, such as "live", which the log needs.
const minKeyInAddress = 16

// Secrets returns the secrets of all settings, sections and added channels, so that the log can leave them out.
// It reads no file.
func (c *Config) Secrets() (secrets []string) {
	values, public := c.secretValues()

	for _, value := range values {
		// An address names a host, which is no secret.
		if _, rest, isAddress := strings.Cut(value, "://"); isAddress {
			secrets = append(secrets, passwordOf(value))
			_, value, _ = strings.Cut(rest, "/")
		} else {
			_, password, _ := strings.Cut(value, ":")
			secrets = append(secrets, value, identify.Unescape(password), strings.TrimPrefix(value, "bearer="))
		}

		for _, part := range partsOf(value) {
			if len(part) >= minKeyInAddress && !public[part] {
				secrets = append(secrets, part, identify.Unescape(part))
			}
		}
	}

	slices.Sort(secrets)

	return slices.DeleteFunc(slices.Compact(secrets), func(secret string) bool { return secret == "" })
}

// secretValues returns each value that is or contains a secret. public has the names of vhosts and of the
// channels' streams, which an address may repeat.
func (c *Config) secretValues() (values []string, public map[string]bool) {
	for _, s := range Settings[Config]() {
		if !s.Secret {
			continue
		}

		value := reflect.ValueOf(c).Elem().FieldByIndex(s.field.Index).String()
		isKeyword := s.Flag == "upstream-query" && value == "viewer"
		if value != s.Default && !isKeyword {
			values = append(values, value)
		}
	}

	collector := printer{func(text string) string {
		if !strings.HasPrefix(text, "@") {
			values = append(values, text)
		}

		return ""
	}}
	for name, section := range c.byKey() {
		collector.section(name, section)
	}

	// These two sections keep @FILE as it was written.
	for _, rule := range slices.Concat(c.ClientAccess.Publish, c.ClientAccess.Play) {
		values = append(append(values, rule.Keys...), rule.Secrets...)
	}
	for _, token := range c.tokens {
		values = append(values, token.Secret)
	}

	names := slices.Clone(c.VHosts)
	for _, d := range c.Definitions() {
		names = append(names, d.Name.String())
		for _, input := range d.Inputs {
			names = append(names, input.Stream.String())
			values = append(values, input.Address.Reveal())
		}
		for _, output := range d.Outputs {
			values = append(values, output.Reveal())
		}
	}

	public = make(map[string]bool)
	for _, name := range partsOf(strings.Join(names, "/")) {
		public[name] = true
	}

	return values, public
}

func partsOf(address string) []string {
	return strings.FieldsFunc(address, func(r rune) bool { return strings.ContainsRune("/?&=#,", r) })
}

func passwordOf(address string) string {
	u, err := url.Parse(address)
	if err != nil {
		return ""
	}

	password, _ := u.User.Password()

	return password
}
