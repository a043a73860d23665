package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"slices"
	"strings"

	"srsx/cluster/textfile"
)

var (
	assignment    = regexp.MustCompile(`^(?i:export\s+|set\s+|\$env:)?([^=]*)=(.*)$`)
	quotedValue   = regexp.MustCompile(`^(?:"(.*?)"|'(.*?)')(?:[\s\pZ]+#.*|#[^"']*)?$`)
	inlineComment = regexp.MustCompile(`[\s\pZ]#.*`)
	runtimeName   = regexp.MustCompile(`^(OTEL_.*|GOGC|GOMEMLIMIT|GOMAXPROCS)$`)
)

// readDotEnv reads the settings in an optional file of NAME=value lines. Other programs may share
// the file. Of the unknown names, it returns only those that start with PROXY_; see [Config.checkVariables].
func (c *Config) readDotEnv(path string) (map[string]given, error) {
	content, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) || isDir(path) { // Python's environments are often called .env
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read environment file: %w", err)
	}
	settings := Settings[Config]()
	values := make(map[string]given)
	for n, line := range strings.Split(string(content), "\n") {
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		place := fmt.Sprintf("%s:%d", path, n+1)
		found := assignment.FindStringSubmatch(line)
		if found == nil {
			return nil, fmt.Errorf("%s: want NAME=value, or # before a comment", place)
		}
		value := given{name: strings.TrimSpace(found[1]), place: place}
		i := slices.IndexFunc(settings, func(s Setting) bool { return s.Env == value.name })
		if i < 0 && isProxyVariable(value.name) {
			value.text, err = dotEnvValue(found[2], Setting{})
			if err != nil {
				value.text = found[2]
			}

			values[value.name] = value

			continue
		}
		if i < 0 {
			c.warnIgnored(value)
			continue
		}
		value.text, err = dotEnvValue(found[2], settings[i])
		if err != nil {
			return nil, value.wrap(err)
		}
		c.warnOfPlaceholder(value)
		values[value.name] = value
	}
	return values, nil
}

// dotEnvValue removes the quotes and the comment from the text after "=". As in a shell, # starts
// a comment only after a space. There are no escapes.
func dotEnvValue(raw string, s Setting) (string, error) {
	whole := strings.TrimSpace(raw)
	if found := quotedValue.FindStringSubmatch(whole); found != nil {
		return cmp.Or(found[1], found[2]), nil
	}
	if s.Secret && whole != "#" && len(strings.Fields(whole)) == 1 {
		return whole, nil // TOKEN = #abc must not leave the API open
	}
	value := strings.TrimSpace(inlineComment.ReplaceAllString(raw, ""))
	if value != whole && isDir(whole) {
		return whole, nil // earlier releases created a data directory with the comment in its name
	}
	if strings.IndexAny(value, `"'`) == 0 {
		return "", errors.New("the closing quote is missing, or text follows it")
	}
	return value, checkQuotes(value)
}

// warnIgnored warns of a variable that has no effect, if it seems to be meant for this program.
func (c *Config) warnIgnored(v given) {
	if runtimeName.MatchString(v.name) {
		c.warn("%s: %s is read only from the environment of the process", v.place, shownKey(v.name))
	}
	if len(c.Warnings) < maxWarnings && strings.Contains(strings.ToUpper(v.name), variablePrefix) {
		c.warn("%s: unknown variable %s%s", v.place, shownKey(v.name), suggestVariable(v.name))
	}
}
