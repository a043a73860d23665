package config

import (
	"errors"
	"fmt"
	"io/fs"
	"reflect"
	"strings"

	"srsx/cluster/textfile"
	"srsx/proxy/handover"
)

// Env looks up an environment variable, like [os.LookupEnv].
type Env func(name string) (string, bool)

// Source says where the settings come from.
type Source struct {
	Flags map[string]string // see GivenFlags
	Env   Env
	File  string // optional
}

// Load reads and validates the configuration of a peer.
func (src Source) Load() (*Config, error) {
	c := &Config{OTelEnv: src.Env}
	c.Inherited, _ = src.Env(handover.EnvInherited)
	c.NotifySocket, _ = src.Env("NOTIFY_SOCKET")
	dotenv, err := readDotEnv(".env")
	if err != nil {
		return nil, err
	}
	var file map[string]string
	if src.File != "" {
		if file, err = readFile(src.File, &c.Sections); err != nil {
			return nil, err
		}
	}
	if c.values, err = fill(c, src, dotenv, file); err != nil {
		return nil, err
	}
	return c, c.validate()
}

// fill parses every setting into its field, and returns the unparsed values by name.
func fill[T Config | Client](into *T, src Source, dotenv, file map[string]string) (map[string]string, error) {
	values := make(map[string]string)
	for _, s := range Settings[T]() {
		text, where := src.lookup(s, dotenv, file)
		value, err := s.parse(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", where, err)
		}
		reflect.ValueOf(into).Elem().FieldByIndex(s.field.Index).Set(reflect.ValueOf(value))
		values[s.name()] = text
	}
	return values, nil
}

// lookup returns the value with the highest precedence, and where it was set.
func (src Source) lookup(s Setting, dotenv, file map[string]string) (value, where string) {
	isSet := func(key, v string) bool { return key != "" && (v != "" || s.allowEmpty) }
	if v, ok := src.Flags[s.Flag]; ok {
		return v, "-" + s.Flag
	}
	if v, ok := src.Env(s.Env); ok && isSet(s.Env, v) {
		return v, s.Env
	}
	if v, ok := dotenv[s.Env]; ok && isSet(s.Env, v) {
		return v, ".env: " + s.Env
	}
	if v, ok := file[s.Flag]; ok && isSet(s.Flag, v) {
		return v, src.File + ": " + s.Flag
	}
	return s.Default, "default of " + s.name()
}

// readDotEnv reads NAME=value lines, with # comments and optional quotes. The file is optional.
func readDotEnv(path string) (map[string]string, error) {
	content, err := textfile.Read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read environment file: %w", err)
	}
	values := make(map[string]string)
	n := 0
	for line := range strings.Lines(string(content)) {
		n++
		line = strings.TrimSpace(line)
		if line == "" || line[0] == '#' {
			continue
		}
		name, value, ok := strings.Cut(strings.TrimPrefix(line, "export "), "=")
		if !ok {
			return nil, fmt.Errorf("%s:%d: no NAME=value", path, n)
		}
		values[strings.TrimSpace(name)] = unquote(strings.TrimSpace(value))
	}
	return values, nil
}

func unquote(value string) string {
	if len(value) > 1 && (value[0] == '"' || value[0] == '\'') && value[len(value)-1] == value[0] {
		return value[1 : len(value)-1]
	}
	return value
}
