package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"srsx/cluster/textfile"
)

// MaxSharedSize is the size of the largest shared configuration in bytes, as [Shared.Text] writes it.
const MaxSharedSize = 256 << 10

// Shared is a validated version of the configuration that a cluster shares: some sections of the
// configuration file. It is immutable, and refers to no file.
type Shared struct {
	config *Config // has only the sections, and what derives from them
	names  []string
}

// SharedSections lists the sections that a cluster can share. Tokens guard the API that changes them,
// so each peer keeps its own.
func SharedSections() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(new(Sections).byKey())), func(name string) bool { return name == "tokens" })
}

// sharedFile is the part of [configFile] that reads a shared configuration.
type sharedFile struct {
	names map[string]bool // the sections found so far
	// readSecret returns the secret for a value that starts with @.
	readSecret func(value string) (string, error)
}

// ReadShared reads a shared configuration from a file, and replaces each @FILE by its secret.
func ReadShared(path string) (*Shared, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	return parseShared(path, string(text), func(value string) (string, error) {
		secret, err := readSecretFile(strings.TrimPrefix(value, "@"))
		if strings.HasPrefix(secret, "@") {
			return "", errors.New("a secret of the shared configuration cannot start with @")
		}
		return secret, err
	})
}

// ParseShared reads a shared configuration that comes from the API or the cluster. It refuses @FILE,
// so it opens no file. name stands for the file's in errors.
func ParseShared(name, text string) (*Shared, error) {
	clean, err := textfile.Decode(name, []byte(text))
	if err != nil {
		return nil, err
	}
	return parseShared(name, string(clean), func(string) (string, error) {
		return "", errors.New("the API reads no @FILE; send the secret itself, or use srsx config apply")
	})
}

func parseShared(name, text string, readSecret func(string) (string, error)) (*Shared, error) {
	c := &Config{places: make(places)}
	shared := &sharedFile{names: make(map[string]bool), readSecret: readSecret}
	err := configFile{path: name, keys: fileKeys(), config: c, shared: shared}.parse(text)
	if err != nil {
		return nil, err
	}
	err = cmp.Or(c.checkSections(), c.resolveAccess(), c.checkAPIAuth(), c.resolveOrigins(), c.resolveChannels(), c.resolveRegions())
	if err != nil {
		return nil, c.Locate(err)
	}
	s := &Shared{config: c, names: slices.Sorted(maps.Keys(shared.names))}
	if size := len(s.Text()); size > MaxSharedSize {
		return nil, fmt.Errorf("%s: has %d KB without comments, and the limit is %d KB; for many keys, use srsx key create",
			name, (size+1023)>>10, MaxSharedSize>>10)
	}
	return s, nil
}

// admit checks a key at the top level of a shared configuration. A section without a value is absent,
// so that commenting out its last rule does not switch off the rules in the peers' files.
func (s *sharedFile) admit(n node, known []string) error {
	switch {
	case slices.Contains(SharedSections(), n.key):
		if n.kind != nullNode {
			s.names[n.key] = true
		}
		return nil
	case slices.Contains(known, n.key):
		return errorAt(n.line, "%s: belongs in each peer's own configuration; a cluster shares only %s", n.key, strings.Join(SharedSections(), ", "))
	default:
		return nil
	}
}

// expand replaces @FILE in a field with the tag "secret". It also refuses the output of "config show",
// whose placeholders would become the secrets.
func (s *sharedFile) expand(f configFile, path string, field reflect.Value, tag string) error {
	if field.Kind() == reflect.Slice {
		for i := range field.Len() {
			if err := s.expand(f, fmt.Sprintf("%s[%d]", path, i), field.Index(i), tag); err != nil {
				return err
			}
		}
		return nil
	}
	text := field.String()
	var err error
	switch {
	case strings.Contains(text, hiddenMark):
		err = errors.New("is the placeholder that srsx config show prints; write the secret itself")
	case tag != secretInURL && strings.HasPrefix(text, "@"):
		text, err = s.readSecret(text)
		field.SetString(text)
	}
	if err != nil {
		return f.config.Locate(fmt.Errorf("%s: %w", path, err))
	}
	return nil
}

// Sections returns the names of its sections, sorted.
func (s *Shared) Sections() []string { return slices.Clone(s.names) }

// Has reports whether it has a section.
func (s *Shared) Has(section string) bool { return slices.Contains(s.names, section) }

// Warnings describes the input that has no effect.
func (s *Shared) Warnings() []string { return slices.Clone(s.config.Warnings) }

// Locate is [Config.Locate] for the file that s was read from.
func (s *Shared) Locate(err error) error { return s.config.Locate(err) }

// Text returns the form that the cluster stores: YAML with all secrets, and without comments.
func (s *Shared) Text() string { return s.print(printer{}, s.names...) }

// Redacted returns Text without the secrets.
func (s *Shared) Redacted() string { return s.print(printer{hideSecret}, s.names...) }

func (s *Shared) print(p printer, sections ...string) string {
	var text strings.Builder
	for _, name := range sections {
		if s.Has(name) {
			text.WriteString(p.section(name, s.config.byKey()[name]))
		}
	}
	return text.String()
}

// Diff returns the unified difference from s to next, section by section. Each secret is replaced by
// a number, so that a change of it shows.
func (s *Shared) Diff(next *Shared, oldLabel, newLabel string) string {
	var diff strings.Builder
	for _, name := range SharedSections() {
		numbers := make(map[string]int)
		p := printer{func(secret string) string {
			if numbers[secret] == 0 {
				numbers[secret] = len(numbers) + 1
			}
			return fmt.Sprintf("%s %d)", hiddenMark, numbers[secret])
		}}
		before := s.print(p, name)
		diff.WriteString(udiff.Unified(name+" of "+oldLabel, name+" of "+newLabel, before, next.print(p, name)))
	}
	return diff.String()
}

// With returns the configuration of a peer under a shared one. Each shared section replaces the whole
// section of the peer's file. It reads no file, and does not change c.
func (c *Config) With(s *Shared) (*Config, error) {
	next := *c
	next.shared = s
	for _, name := range s.names {
		reflect.ValueOf(next.byKey()[name]).Elem().Set(reflect.ValueOf(s.config.byKey()[name]).Elem())
	}
	if s.Has("access") {
		next.ClientAccess = s.config.ClientAccess
	}
	if s.Has("hooks") {
		next.addHooksOfVariables()
	}
	if s.Has("regions") {
		next.regions = s.config.regions
	}
	if s.Has("channels") {
		next.definitions = s.config.definitions
		next.channelStreams = s.config.channelStreams
	}
	if !s.Has("origins") {
		return &next, nil
	}
	next.Origins = slices.Clone(next.Origins)
	next.Warnings = slices.Clone(next.Warnings)
	return &next, next.resolveOrigins()
}

// resolveOrigins validates the section "origins", and derives the static origins again.
func (c *Config) resolveOrigins() error {
	c.StaticOrigins = nil
	return cmp.Or(c.checkOrigins(), c.resolveStaticOrigins())
}

// IsShared reports whether a section comes from the shared configuration.
func (c *Config) IsShared(section string) bool { return c.shared != nil && c.shared.Has(section) }
