package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"srsx/cmd/srsx/handover"
)

// Env looks up an environment variable, like [os.LookupEnv].
type Env func(name string) (string, bool)

// Source says where the settings come from.
type Source struct {
	Flags map[string]string // see GivenFlags
	Env   Env
	File  string // optional

	Environ []string // all of Env, as NAME=VALUE, to find unknown variables; optional
}

// given is the text of a setting and its source.
type given struct {
	text  string
	name  string // the flag, variable or key; empty for a default
	place string // FILE:LINE; empty outside a file
}

func (g given) wrap(err error) error {
	if g.place == "" {
		return fmt.Errorf("%s: %w", g.name, err)
	}
	return fmt.Errorf("%s: %s: %w", g.place, g.name, err)
}

// Load reads and validates the configuration of a peer.
func (src Source) Load() (*Config, error) {
	c := &Config{places: make(places)}
	c.Inherited, _ = src.Env(handover.EnvInherited)
	c.NotifySocket, _ = src.Env("NOTIFY_SOCKET")
	c.StateDirectory, _ = src.Env("STATE_DIRECTORY")
	dotenv, err := c.readDotEnv(".env")
	if err != nil {
		return nil, err
	}
	file := configFile{path: src.File, settings: make(map[string]given), keys: fileKeys(), config: c}
	if src.File != "" {
		err = file.read()
		if err != nil {
			return nil, err
		}
	}
	c.values, err = fill(c, src, dotenv, file.settings)
	if err != nil {
		return nil, err
	}
	for name, value := range c.values {
		c.places[name] = value.place
	}

	err = c.checkVariables(src, dotenv)
	if err != nil {
		return nil, err
	}

	c.useRedisLink(src.Env)
	err = c.validate()
	if err == nil {
		c.addHooksOfVariables()
		c.digestSections()
	}
	return c, c.Locate(err)
}

// CheckText validates the text of a configuration file, without flags and environment. Errors call it name.
func CheckText(name, text string) error {
	c := &Config{places: make(places)}
	file := configFile{path: name, settings: make(map[string]given), keys: fileKeys(), config: c}
	err := file.parse(text)
	if err != nil {
		return err
	}

	c.values, err = fill(c, Source{Env: func(string) (string, bool) { return "", false }}, nil, file.settings)
	if err != nil {
		return err
	}

	return cmp.Or(c.validate(), c.CheckStaticOrigins())
}

// IsSet reports whether any source sets a flag.
func (c *Config) IsSet(flag string) bool { return c.values[flag].name != "" }

// fill parses every setting into its field, and returns the unparsed values by name.
func fill[T Config | Client](into *T, src Source, dotenv, file map[string]given) (map[string]given, error) {
	values := make(map[string]given)
	for _, s := range Settings[T]() {
		v := src.lookup(s, dotenv, file)
		if !s.keepSpaces {
			v.text = trim(v.text)
		}
		value, err := s.parse(v.text)
		if err != nil {
			return nil, v.wrap(err)
		}
		reflect.ValueOf(into).Elem().FieldByIndex(s.field.Index).Set(reflect.ValueOf(value).Convert(s.field.Type))
		values[s.name()] = v
	}
	return values, nil
}

// lookup returns the value with the highest precedence.
func (src Source) lookup(s Setting, dotenv, file map[string]given) given {
	isSet := func(key, v string) bool { return key != "" && (v != "" || s.allowEmpty) }
	if v, ok := src.Flags[s.Flag]; ok {
		return given{text: v, name: "-" + s.Flag}
	}
	if v, ok := src.Env(s.Env); ok && isSet(s.Env, v) && !isServiceLink(s.Env, v) {
		return given{text: v, name: s.Env}
	}
	if v, ok := dotenv[s.Env]; ok && isSet(s.Env, v.text) {
		return v
	}
	if v, ok := file[s.Flag]; ok && isSet(s.Flag, v.text) {
		return v
	}
	return given{text: s.Default}
}

// isServiceLink recognizes NAME_PORT=tcp://IP:PORT, which Kubernetes sets for each Service in a
// pod's namespace. No setting is named like its other variables.
func isServiceLink(name, value string) bool {
	scheme, _, ok := strings.Cut(value, "://")
	return ok && strings.HasSuffix(name, "_PORT") && slices.Contains([]string{"tcp", "udp", "sctp"}, scheme)
}
