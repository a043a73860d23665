package adopt

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/goccy/go-yaml"
)

// mtxFile is mediamtx.yml with the variables that override it.
type mtxFile struct {
	*plan

	values  map[string]any    // by key in lower case, because MediaMTX has long ignored the case
	spans   map[string][2]int // the offsets of each of those keys with its value
	first   int               // offset of the first key
	changes map[string]string // new values, in YAML
	errs    []error           // of values that could not be read

	document    map[string]any // as it is written
	all         []given
	users       []mtxUser // in force; with a hook, those that it is not asked about; nil with tokens
	originUsers []mtxUser // for the copy; nil if it can have none
	twins       []string  // paths that the copy closes
}

func readMediaMTX(p *plan) (*mtxFile, error) {
	values, err := decodeYAML(p.file.text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", p.path, err)
	}

	f := &mtxFile{plan: p, document: values, values: lowerKeys(values), spans: make(map[string][2]int), changes: make(map[string]string)}
	f.findSpans()

	return f, nil
}

func decodeYAML(text string) (map[string]any, error) {
	var values map[string]any
	err := yaml.Unmarshal([]byte(text), &values)
	if err != nil {
		return nil, errors.New(yaml.FormatError(err, false, false)) // without the source, which may have a password
	}

	return values, nil
}

// lowerKeys returns nil for anything but a mapping.
func lowerKeys(value any) map[string]any {
	mapping, _ := value.(map[string]any)

	lower := make(map[string]any, len(mapping))
	for key, item := range mapping {
		lower[strings.ToLower(key)] = item
	}

	return lower
}

var keyLine = regexp.MustCompile(`^( *)["']?([\w-]+)["']?\s*:`)

// findSpans finds the lines of each top-level key, without the comments that follow its value.
func (f *mtxFile) findSpans() {
	var key, indent string
	offset := 0

	for line := range strings.Lines(f.file.text) {
		start := offset
		offset += len(line)

		found := keyLine.FindStringSubmatch(line)
		if found != nil && key == "" {
			f.first = start
			indent = found[1]
		}

		content := strings.TrimSpace(line)
		if found != nil && found[1] == indent {
			key = strings.ToLower(found[2])
			f.spans[key] = [2]int{start, offset}
		} else if key != "" && content != "" && content != "..." && content[0] != '#' {
			f.spans[key] = [2]int{f.spans[key][0], offset}
		}
	}
}

// variable returns the variable that overrides a key. Its name is empty if there is none.
func (f *mtxFile) variable(key string) (name, value string) {
	for _, prefix := range []string{"MTX_", "RTSP_"} {
		name = prefix + strings.ToUpper(key)
		if value, isSet := f.env(name); isSet {
			return name, value
		}
	}

	return "", ""
}

// text returns the value in force, or "" if the version lacks the key.
func (f *mtxFile) text(key string) string {
	if !f.mayHave(key) {
		return ""
	}
	if name, value := f.variable(key); name != "" {
		return value
	}
	if value := f.values[strings.ToLower(key)]; value != nil {
		return fmt.Sprint(value)
	}

	return f.defaultOf(key)
}

func (f *mtxFile) list(key string) (items []string) {
	if name, value := f.variable(key); name != "" && f.mayHave(key) {
		return strings.Fields(strings.ReplaceAll(value, ",", " "))
	}

	values, _ := f.values[strings.ToLower(key)].([]any)
	for _, value := range values {
		items = append(items, fmt.Sprint(value))
	}

	return items
}

func (f *mtxFile) isOn(key string) bool {
	value := strings.ToLower(f.text(key))
	isOn := value == "true" || value == "yes" || value == "on"
	if !isOn && f.mayHave(key) && value != "false" && value != "no" && value != "off" {
		f.errs = append(f.errs, fmt.Errorf("%s: %s: %.64q is neither true nor false", f.place(key), key, value))
	}

	return isOn
}

// serves reports whether a protocol is on. The older key, such as hlsDisable, wins.
func (f *mtxFile) serves(protocol string) bool {
	if f.text(protocol+"Disable") != "" {
		return !f.isOn(protocol + "Disable")
	}

	return f.isOn(protocol)
}

// keyInForce returns an older key if it is set, and else the current one.
func (f *mtxFile) keyInForce(older, current string) string {
	if f.text(older) != "" {
		return older
	}

	return current
}

func (f *mtxFile) address(key string) address {
	a, err := parseAddress(f.text(key))
	if err != nil {
		f.errs = append(f.errs, fmt.Errorf("%s: %s: %w", f.place(key), key, err))
	}

	return a
}

// place returns FILE:LINE of a key, or FILE.
func (f *mtxFile) place(key string) string {
	if span, ok := f.spans[strings.ToLower(key)]; ok {
		return f.file.placeAt(span[0])
	}

	return f.path
}

// change gives a key a new value, in YAML. A value of several lines starts with a line break.
func (f *mtxFile) change(key, value string) {
	f.changes[key] = value
	if name, _ := f.variable(key); name != "" {
		f.variables = append(f.variables, "unset "+name)
	}

	span, exists := f.spans[strings.ToLower(key)]
	if !exists {
		span = [2]int{f.first, f.first}
	}

	indent := f.file.indentAt(f.first)
	text := strings.Replace(key+": "+value, " \n", "\n", 1)
	f.file.replace(span[0], span[1], indent+strings.ReplaceAll(text, "\n", "\n"+indent)+"\n")
}

// check returns the first error of reading, and makes sure that the changed file has the changes.
func (f *mtxFile) check() error {
	if len(f.errs) > 0 {
		return f.errs[0]
	}

	changed, err := decodeYAML(f.file.whole())
	changed = lowerKeys(changed)
	for _, twin := range f.twins {
		if paths, _ := changed["paths"].(map[string]any); paths[twin] == nil {
			return fmt.Errorf("%s: cannot add the path %s; write paths without an anchor", f.path, twin)
		}
	}

	for key, value := range f.changes {
		want, _ := decodeYAML("key: " + value)
		if err != nil || fmt.Sprint(changed[strings.ToLower(key)]) != fmt.Sprint(want["key"]) {
			return fmt.Errorf("%s: cannot change %s; write one document, with each top-level key on its own line and no anchor in that value", f.path, key)
		}
	}

	return nil
}
