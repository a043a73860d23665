package config

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"srsx/cluster/textfile"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/ast"
	"github.com/goccy/go-yaml/parser"
)

// readFile reads the YAML file. It decodes the sections, and returns the settings as written, so
// that 007 stays 007.
func readFile(path string, into *Sections) (map[string]string, error) {
	b, err := textfile.Read(path)
	if err != nil {
		return nil, fmt.Errorf("configuration: %w", err)
	}
	document, err := parser.ParseBytes(b, 0)
	if err != nil {
		return nil, fmt.Errorf("%s: %s", path, withoutExcerpt(err))
	}
	values := make(map[string]string)
	for _, doc := range document.Docs {
		if doc.Body == nil {
			continue
		}
		mapping, ok := doc.Body.(*ast.MappingNode)
		if !ok {
			return nil, fmt.Errorf("%s: want key: value", path)
		}
		for _, entry := range mapping.Values {
			if err := readEntry(entry, values, into); err != nil {
				return nil, fmt.Errorf("%s:%d: %w", path, entry.Key.GetToken().Position.Line, err)
			}
		}
	}
	return values, nil
}

func readEntry(entry *ast.MappingValueNode, values map[string]string, into *Sections) (err error) {
	key := entry.Key.GetToken().Value
	if section, ok := into.byKey()[key]; ok {
		return readSection(key, entry.Value, section)
	}
	if !slices.Contains(fileKeys(), key) {
		return fmt.Errorf("unknown key %q; allowed: %s", key, strings.Join(fileKeys(), ", "))
	}
	if values[key], err = scalar(entry.Value); err != nil {
		return fmt.Errorf("%s: %w", key, err)
	}
	return nil
}

func readSection(key string, node ast.Node, section any) error {
	err := yaml.NodeToValue(node, section, yaml.Strict())
	if err == nil {
		return nil
	}
	text := key + ": " + withoutExcerpt(err)
	if _, ok := errors.AsType[*yaml.UnknownFieldError](err); ok {
		text += "; allowed: " + strings.Join(keysOf(reflect.TypeOf(section)), ", ")
	}
	return errors.New(text)
}

// keysOf lists the keys allowed in a section or in its entries.
func keysOf(t reflect.Type) []string {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	var keys []string
	for field := range t.Fields() {
		keys = append(keys, field.Tag.Get("yaml"))
	}
	return keys
}

// fileKeys lists the keys allowed at the top level.
func fileKeys() []string {
	keys := slices.Sorted(maps.Keys(new(Sections).byKey()))
	for _, s := range Settings[Config]() {
		if s.Flag != "" && s.Flag != "check" {
			keys = append(keys, s.Flag)
		}
	}
	return keys
}

// withoutExcerpt returns the message and line of a YAML error. The library would also quote the
// file, which may contain secrets.
func withoutExcerpt(err error) string {
	if at, ok := errors.AsType[yaml.Error](err); ok {
		if token := at.GetToken(); token != nil {
			return fmt.Sprintf("line %d: %s", token.Position.Line, at.GetMessage())
		}
		return at.GetMessage()
	}
	line, _, _ := strings.Cut(err.Error(), "\n")
	return line
}

// scalar returns a value as written. It joins a list with commas.
func scalar(node ast.Node) (string, error) {
	switch n := node.(type) {
	case *ast.NullNode:
		return "", nil
	case *ast.StringNode:
		return n.Value, nil
	case *ast.IntegerNode, *ast.FloatNode, *ast.BoolNode:
		return n.GetToken().Value, nil
	case *ast.SequenceNode:
		parts := make([]string, len(n.Values))
		for i, value := range n.Values {
			if _, nested := value.(*ast.SequenceNode); nested {
				return "", errors.New("a list within a list")
			}
			var err error
			if parts[i], err = scalar(value); err != nil {
				return "", err
			}
		}
		return strings.Join(parts, ","), nil
	default:
		return "", errors.New("want a value or a list of values")
	}
}
