package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"srsx/cluster/textfile"
)

// configFile is what has been read from the YAML file.
type configFile struct {
	path     string
	settings map[string]given // by key
	keys     []string         // allowed at the top level
	config   *Config          // receives the sections, their places and the warnings
	shared   *sharedFile      // nil for a peer's own file
}

// read decodes the sections and collects the settings. Later documents override earlier ones.
func (f configFile) read() error {
	text, err := textfile.Read(f.path)
	if err != nil {
		return fmt.Errorf("configuration: %w", err)
	}
	return f.parse(string(text))
}

func (f configFile) parse(text string) error {
	// Text from a web page has no-break spaces, which YAML would take for a part of the key.
	documents, err := parseYAML(plainSpaces(text))
	for i := 0; err == nil && i < len(documents); i++ {
		err = f.readDocument(documents[i])
		f.config.HasContent = f.config.HasContent || documents[i].kind != nullNode
	}
	if at, ok := errors.AsType[lineError](err); ok {
		return fmt.Errorf("%s: %w", f.place(at.line), err)
	}
	return err
}

var indentAndKey = regexp.MustCompile(`(?m)^[- \x{a0}]*([\w-]+:\x{a0}+)?`)

// plainSpaces replaces the no-break spaces that come before a value.
func plainSpaces(text string) string {
	if !strings.Contains(text, "\u00a0") {
		return text
	}
	return indentAndKey.ReplaceAllStringFunc(text, strings.NewReplacer("\u00a0", " ").Replace)
}

func (f configFile) place(line int) string { return fmt.Sprintf("%s:%d", f.path, line) }

func (f configFile) readDocument(document node) (err error) {
	if document.kind != mappingNode && document.kind != nullNode {
		return errorAt(document.line, "want key: value, with a space after the colon, such as rtmp: 1935")
	}
	for _, n := range document.items {
		if f.shared != nil {
			err = f.shared.admit(n, f.keys)
			if err != nil {
				return err
			}
		}
		switch section, isSection := f.config.byKey()[n.key]; {
		case isSection:
			err = f.decode(n, n.key, reflect.ValueOf(section).Elem())
		case strings.HasPrefix(n.key, "x-"): // a place for anchors, as in Compose files
		case slices.Contains(f.keys, n.key):
			err = f.readSetting(n)
		default:
			err = lineError{unknownFileKey(n.key), n.line}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readSetting keeps a value as written. It joins a list with commas.
func (f configFile) readSetting(n node) error {
	var parts []string
	for _, item := range n.asList() {
		if err := checkScalar(item); err != nil {
			return errorAt(item.line, "%s: %w", n.key, err)
		}
		parts = append(parts, item.text)
	}
	f.settings[n.key] = given{text: strings.Join(parts, ","), name: n.key, place: f.place(n.line)}
	f.config.warnOfPlaceholder(f.settings[n.key])
	return nil
}

func checkScalar(n node) error {
	switch {
	case n.kind == listNode:
		return errors.New("want a value, not a list")
	case n.kind == mappingNode:
		return errors.New("want a value, not key: value pairs")
	case strings.ContainsRune(n.text, utf8.RuneError):
		return errors.New("the value is not UTF-8; save the file as UTF-8")
	}
	return checkQuotes(n.text)
}

// checkQuotes refuses the quotes of a word processor, which would become a part of the value.
func checkQuotes(text string) error {
	if strings.IndexAny(text, "“”„‘’") == 0 {
		return errors.New(`the value has typographic quotes; use " or '`)
	}
	return nil
}

// decode stores a part of a section. path names it, as in "origins[0]: weight". A list whose key
// is present is never nil.
func (f configFile) decode(n node, path string, into reflect.Value) error {
	f.config.places[path] = f.place(n.line)
	isList := into.Kind() == reflect.Slice
	keepsList := isList && n.kind == nullNode && !into.IsNil()
	switch {
	case isList && !keepsList:
		return f.decodeList(n, path, into)
	case n.kind == nullNode:
		return nil
	case into.Kind() == reflect.Pointer:
		into.Set(reflect.New(into.Type().Elem()))
		return f.decode(n, path, into.Elem())
	case into.Kind() == reflect.Struct:
		return f.decodeStruct(n, path, into)
	}
	f.config.warnOfPlaceholder(given{text: n.text, name: path, place: f.place(n.line)})
	if err := cmp.Or(checkScalar(n), setScalar(into, trim(n.text))); err != nil {
		return errorAt(n.line, "%s: %w", path, err)
	}
	return nil
}

func (f configFile) decodeList(n node, path string, into reflect.Value) error {
	if into.Type().Elem().Kind() == reflect.String && len(splitList(n.text)) > 1 {
		return errorAt(n.line, `%s: write several values as [a, b], and one with a comma or space as ["a, b"]`, path)
	}
	f.config.warnLostGuards(n, path, f.place(n.line), into.Len())

	items := n.asList()
	into.Set(reflect.MakeSlice(into.Type(), len(items), len(items)))
	for i, item := range items {
		if err := f.decode(item, fmt.Sprintf("%s[%d]", path, i), into.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (f configFile) decodeStruct(n node, path string, into reflect.Value) error {
	if i, hasPlain := plainField(into.Type()); hasPlain && n.kind != mappingNode {
		return f.decodeField(n, path, into, i)
	}
	keys := keysOf(into.Type())
	if n.kind != mappingNode {
		return errorAt(n.line, "%s: want key: value pairs; allowed: %s", path, strings.Join(keys, ", "))
	}
	for _, item := range n.items {
		i := slices.Index(keys, item.key)
		if i < 0 {
			return errorAt(item.line, "%s: %w", path, unknownKey(item.key, keys))
		}
		if err := f.decodeField(item, path+": "+item.key, into, i); err != nil {
			return err
		}
	}
	return nil
}

func (f configFile) decodeField(n node, path string, into reflect.Value, i int) error {
	err := f.decode(n, path, into.Field(i))
	tag := into.Type().Field(i).Tag.Get("secret")
	if err != nil || tag == "" || f.shared == nil {
		return err
	}
	return f.shared.expand(f, path, into.Field(i), tag)
}

// plainField returns the field with the tag "plain". It takes a value that is written without a key.
func plainField(t reflect.Type) (index int, found bool) {
	for i := range t.NumField() {
		if t.Field(i).Tag.Get("plain") != "" {
			return i, true
		}
	}
	return 0, false
}

// keysOf lists the keys allowed in a section or in its entries. Fields without one must come last.
func keysOf(t reflect.Type) (keys []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for field := range t.Fields() {
		if key := field.Tag.Get("yaml"); key != "" {
			keys = append(keys, key)
		}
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
