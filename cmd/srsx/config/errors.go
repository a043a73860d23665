package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/xrash/smetrics"
)

// places maps the path of a value, such as "rtmp" or "origins[0]: weight", to its FILE:LINE.
type places map[string]string

// Locate adds FILE:LINE to an error whose text starts with a flag or with the path of a value, such
// as "tokens[0]: role". It returns other errors, and nil, as they are.
func (c *Config) Locate(err error) error {
	if err == nil {
		return nil
	}
	text := strings.TrimPrefix(err.Error(), "-")
	for end := len(text); end > 0; end = strings.LastIndexAny(text[:end], ":[, ") {
		if place := c.places[text[:end]]; place != "" {
			return fmt.Errorf("%s: %w", place, err)
		}
	}
	return err
}

func unknownKey(key string, allowed []string) error {
	advice := suggest(key, allowed)
	if strings.ContainsAny(key, ":= ") {
		advice = " (want a colon and a space after the key)"
	}
	return fmt.Errorf("unknown key %q%s; allowed: %s", shownKey(key), advice, strings.Join(allowed, ", "))
}

// unknownFileKey also recognizes a variable's name, and a key that has lost its indentation.
func unknownFileKey(key string) error {
	for _, s := range Settings[Config]() {
		upper := strings.ToUpper(strings.ReplaceAll(key, "-", "_"))
		namesVariable := s.Env == upper || s.Env == "PROXY_"+upper
		switch {
		case s.Env == "" || !namesVariable:
		case s.Flag == "":
			return fmt.Errorf("unknown key %q; set %s in the environment or in .env", key, s.Env)
		default:
			return fmt.Errorf("unknown key %q (did you mean %q?)", key, s.Flag)
		}
	}
	sections := new(Sections).byKey()
	for _, name := range slices.Sorted(maps.Keys(sections)) {
		if slices.Contains(keysOf(reflect.TypeOf(sections[name])), key) {
			return fmt.Errorf("%s belongs below %s, indented: %w", key, name, unknownKey(key, fileKeys()))
		}
	}
	return unknownKey(key, fileKeys())
}

// shownKey shortens a key and makes it printable. In "token:abc", the key includes the secret.
func shownKey(key string) string {
	if end := strings.IndexAny(key, ":= "); end >= 0 {
		key = key[:end]
	}
	return strings.Trim(fmt.Sprintf("%.64q", key), `"`)
}

// suggest returns ` (did you mean "x"?)` for the known word that is closest to word, or "" if none
// is close.
func suggest(word string, known []string) string {
	plain := func(s string) string {
		return strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(s), "_", "-"), "proxy-")
	}
	word = plain(shownKey(word))
	advice := ""
	limit := 2 + len(word)/6
	for _, k := range known {
		// A wrong letter and two swapped letters both cost 2.
		if distance := smetrics.WagnerFischer(word, plain(k), 1, 1, 2); distance <= limit {
			advice = fmt.Sprintf(" (did you mean %q?)", k)
			limit = distance - 1
		}
	}
	return advice
}

const maxWarnings = 20

func (c *Config) warn(format string, args ...any) {
	if len(c.Warnings) < maxWarnings {
		c.Warnings = append(c.Warnings, fmt.Sprintf(format, args...))
	}
}

// warnOfPlaceholder warns of ${NAME} or the manual's TOKEN in a file. It is no error, because a password may look like that.
func (c *Config) warnOfPlaceholder(v given) {
	if v.text == "TOKEN" {
		c.warn("%s: %s: replace the manual's word TOKEN with a secret, such as the output of openssl rand -hex 16", v.place, v.name)
	}
	if strings.Contains(v.text, "${") {
		c.warn("%s: %s: ${...} is not expanded; write the value itself, or @FILE for a secret", v.place, v.name)
	}
}
