package config

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/urfave/cli/v2"
)

// Setting describes one field of [Config] or [Client]. It is read from the field's tags.
type Setting struct {
	Flag    string // tag "flag": also the key in the file; empty for environment only
	Env     string // tag "env"
	Default string // tag "default"
	Help    string // tag "help"
	Reloads bool   // tag "reload": the agent applies a change on SIGHUP
	syntax         // tag "as", else the field's type; see syntaxOf

	field reflect.StructField
}

func (s Setting) name() string { return cmp.Or(s.Flag, s.Env) }

// settingsByType holds the results of readSettings, which a command needs many times.
var settingsByType sync.Map //nolint:gochecknoglobals // a cache

// Settings returns the settings of T in the order of its fields. The caller may change the list.
func Settings[T Config | Client]() []Setting {
	t := reflect.TypeFor[T]()
	cached, _ := settingsByType.Load(t)

	settings, isCached := cached.([]Setting)
	if !isCached {
		settings = readSettings(t)
		settingsByType.Store(t, settings)
	}

	return slices.Clone(settings)
}

func readSettings(t reflect.Type) []Setting {
	var settings []Setting
	for field := range t.Fields() {
		if field.Tag == "" {
			continue
		}
		tag := field.Tag.Get
		as := syntaxOf(cmp.Or(tag("as"), field.Type.String()))
		settings = append(settings, Setting{
			Flag: tag("flag"), Env: tag("env"), Default: tag("default"), Help: tag("help") + as.hint,
			Reloads: tag("reload") == "true", syntax: as, field: field,
		})
	}
	return settings
}

// Flags returns the command-line flags of the settings.
func Flags(settings []Setting) []cli.Flag {
	var flags []cli.Flag
	for _, s := range settings {
		help := s.Help
		if s.Env != "" {
			help += " [$" + s.Env + "]"
		}
		switch {
		case s.Flag == "":
		case s.field.Type.Kind() == reflect.Bool:
			flags = append(flags, &cli.BoolFlag{Name: s.Flag, Usage: help})
		case s.repeatable:
			flags = append(flags, &cli.StringSliceFlag{Name: s.Flag, Usage: help})
		default:
			flags = append(flags, &cli.StringFlag{Name: s.Flag, Usage: help, DefaultText: s.Default})
		}
	}
	return flags
}

// GivenFlags returns the flags that are set on the command line.
func GivenFlags(c *cli.Context) map[string]string {
	given := make(map[string]string)
	for _, name := range c.LocalFlagNames() {
		switch value := c.Value(name).(type) {
		case cli.StringSlice:
			given[name] = strings.Join(value.Value(), ",")
		default:
			given[name] = fmt.Sprint(value)
		}
	}
	return given
}
