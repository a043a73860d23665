package config

import (
	"fmt"
	"net/url"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"srsx/proxy/channel"
)

// A field of a section that may hold a secret has the tag "secret" with one of these values.
const (
	secretValue  = "file"    // the whole value, which may be given as @FILE
	secretInURL  = "url"     // the user, the password and the query
	secretInPath = "address" // those and the stream's name, unless it is no URL; it may be given as @FILE
)

// hiddenMark starts the text that is shown in place of a secret.
const hiddenMark = "(hidden"

// printer writes sections as YAML. Equal values give equal text, which reads back as those values.
type printer struct {
	// secret returns what to write for a secret; nil: the secret itself.
	secret func(text string) string
}

func hideSecret(string) string { return hiddenMark + ")" }

// section returns one section, with a line end. value points to it.
func (p printer) section(key string, value any) string {
	return strings.Join(p.entry(key, reflect.ValueOf(value).Elem(), ""), "\n") + "\n"
}

// entry returns the lines of "key: value". tag is the tag "secret" of its field.
func (p printer) entry(key string, v reflect.Value, tag string) []string {
	lines, isBlock := p.value(v, tag)
	if !isBlock {
		return []string{key + ": " + lines[0]}
	}
	return append([]string{key + ":"}, indent(lines, "  ")...)
}

// value returns either one line that may follow a key, or a block of lines.
func (p printer) value(v reflect.Value, tag string) (lines []string, isBlock bool) {
	switch v.Kind() {
	case reflect.Pointer:
		return p.value(v.Elem(), tag)
	case reflect.Slice:
		return p.list(v, tag)
	case reflect.Struct:
		return p.mapping(v)
	case reflect.String:
		return []string{quote(p.text(v.String(), tag))}, false
	default:
		return []string{fmt.Sprint(v.Interface())}, false
	}
}

// mapping omits the fields that are not set.
func (p printer) mapping(v reflect.Value) (lines []string, isBlock bool) {
	if i, hasPlain := plainField(v.Type()); hasPlain && !v.Field(i).IsZero() {
		return p.value(v.Field(i), v.Type().Field(i).Tag.Get("secret"))
	}
	for field, value := range v.Fields() {
		key := field.Tag.Get("yaml")
		isEmptyList := value.Kind() == reflect.Slice && value.Len() == 0
		if key != "" && !value.IsZero() && !isEmptyList {
			lines = append(lines, p.entry(key, value, field.Tag.Get("secret"))...)
		}
	}
	if len(lines) == 0 {
		return []string{"{}"}, false
	}
	return lines, true
}

// list puts a few scalars on one line. Longer lists get a line for each item, for a readable diff.
func (p printer) list(v reflect.Value, tag string) (lines []string, isBlock bool) {
	const maxInline = 3
	isBlock = v.Len() > maxInline
	var inline []string
	for i := range v.Len() {
		item, itemIsBlock := p.value(v.Index(i), tag)
		isBlock = isBlock || itemIsBlock
		inline = append(inline, item[0])
		lines = append(lines, "- "+item[0])
		lines = append(lines, indent(item[1:], "  ")...)
	}
	if isBlock {
		return lines, true
	}
	return []string{"[" + strings.Join(inline, ", ") + "]"}, false
}

func indent(lines []string, by string) []string {
	indented := make([]string, len(lines))
	for i, line := range lines {
		indented[i] = by + line
	}
	return indented
}

func (p printer) text(text, tag string) string {
	switch {
	case p.secret == nil || tag == "":
		return text
	case tag == secretInURL:
		return p.url(text)
	case tag == secretInPath:
		return p.address(text)
	default:
		return p.secret(text)
	}
}

func (p printer) url(text string) string {
	u, err := url.Parse(text)
	if err != nil {
		return p.secret(text)
	}
	shown := u.Scheme + "://"
	if u.User != nil {
		shown += p.secret(u.User.String()) + "@"
	}
	shown += u.Host + u.EscapedPath()
	if u.RawQuery != "" {
		shown += "?" + p.secret(u.RawQuery)
	}
	if u.Fragment != "" {
		shown += "#" + p.secret(u.Fragment)
	}
	return shown
}

// address shows as much of an input or an output as the channel's status does.
func (p printer) address(text string) string {
	input, err := channel.ParseInput(text)
	switch {
	case err != nil:
		return p.secret(text)
	case !input.Stream.IsZero():
		return text
	default:
		return strings.TrimRight(input.String(), "*") + p.secret(text)
	}
}

var plainScalar = regexp.MustCompile(`^[a-zA-Z_][\w./-]*$`)

// quote writes a YAML scalar. Go's escapes are a subset of those in YAML 1.2, section 5.7.
func quote(text string) string {
	if plainScalar.MatchString(text) && !strings.EqualFold(text, "null") {
		return text
	}
	return strconv.Quote(text)
}
