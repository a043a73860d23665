package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"slices"
	"strings"
	"unicode"

	"srsx/cluster/textfile"
	"srsx/cluster/transport/keyring"
	"srsx/lb"
	"srsx/proxy/inet"
	"srsx/proxy/rtsp"
	"srsx/proxy/srt"
	"srsx/proxy/transport/certs"
	"srsx/proxy/webrtc"
)

// syntax says how the text of a setting is read.
type syntax struct {
	Secret bool // the value must never be printed

	parse      func(text string) (any, error) // returns the type of the field
	hint       string                         // appended to the help
	allowEmpty bool                           // an empty variable or key is a value; otherwise it counts as unset
	keepSpaces bool                           // spaces around the value are a part of it
	repeatable bool                           // the flag may be given several times
}

// syntaxOf returns the syntax for an "as" tag: a name, followed by its arguments.
func syntaxOf(tag string) syntax {
	name, args, _ := strings.Cut(tag, " ")
	return map[string]syntax{
		"string":    {parse: checked(acceptAny), allowEmpty: true, keepSpaces: true},
		"host":      {parse: func(text string) (any, error) { return unbracket(text), nil }, allowEmpty: true},
		"address":   {parse: checked(acceptAny)},
		"enum":      {parse: anyCase(checked(oneOf(args)))},
		"name":      {parse: checked(CheckName)},
		"https":     {parse: checked(checkHTTPS)},
		"listener":  {parse: typed(parseListener), allowEmpty: true, hint: " (port or ip:port, off disables)"},
		"listeners": {parse: typed(parseListeners), allowEmpty: true, hint: " (ports or ip:port, with commas; off disables)"},
		"rtp-ports": {parse: anyCase(checked(checkRTPPorts))},

		"secret":      secret(acceptAny),
		"streamid":    secret(srt.CheckStreamID), // it may hold a key
		"path-secret": secret(checkPathSegment),
		"srs-secret":  srsSecret(),
		"hook-urls":   hookURLs(),
		"key":         secret(checkKey),

		"[]string":   {parse: listOf(acceptAny), allowEmpty: true},
		"files":      {parse: parseFiles, allowEmpty: true},
		"tcp-flags":  flagsOf(lb.OverTCP, args),
		"url-flags":  flagsOf(lb.HasURL, args),
		"hosts":      {parse: listOf(CheckUpstream), allowEmpty: true},
		"domains":    {parse: listOf(certs.CheckName), allowEmpty: true},
		"candidates": {parse: listOf(checkCandidate), allowEmpty: true},
		"seeds":      {parse: listOf(checkSeed), allowEmpty: true, repeatable: true},
		"networks":   {parse: parseNetworks},
		"proxies":    {parse: parseProxies},
		"reach":      {parse: anyCase(parseReach)},

		"bool":          {parse: typed(parseBool)},
		"range":         {parse: inRange(args)},
		"size":          {parse: typed(parseSize)},
		"time.Duration": {parse: typed(ParseDuration)},
		"timeout":       {parse: typed(parseTimeout)},
		"slog.Level":    {parse: anyCase(parseLevel)},
	}[name]
}

// flagsOf is a list that may name the listeners with a trait, and some others.
func flagsOf(trait lb.Trait, others string) syntax {
	choices := strings.Join(append(trait.Names(), others), " ")

	return syntax{parse: anyCase(listOf(oneOf(choices))), allowEmpty: true}
}

func typed[T any](parse func(string) (T, error)) func(string) (any, error) {
	return func(text string) (any, error) { return parse(text) }
}

func anyCase(parse func(string) (any, error)) func(string) (any, error) {
	return func(text string) (any, error) { return parse(strings.ToLower(text)) }
}

func checked(check func(string) error) func(string) (any, error) {
	return func(text string) (any, error) { return text, check(text) }
}

func listOf(check func(string) error) func(string) (any, error) {
	return func(text string) (any, error) {
		items := splitList(text)
		for _, item := range items {
			if err := check(item); err != nil {
				return nil, err
			}
		}
		return items, nil
	}
}

func splitList(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}

// parseFiles is like splitList, but keeps the spaces in the name of a file that exists.
func parseFiles(text string) (any, error) {
	var files []string
	for part := range strings.SplitSeq(text, ",") {
		if _, err := os.Stat(trim(part)); err == nil {
			files = append(files, trim(part))
		} else {
			files = append(files, splitList(part)...)
		}
	}
	return files, nil
}

func secret(check func(string) error) syntax {
	return syntax{Secret: true, allowEmpty: true, hint: " (@FILE reads it from a file)", parse: func(text string) (any, error) {
		value, err := ReadSecret(text)
		if err != nil || value == "" {
			return value, err
		}
		return value, check(value)
	}}
}

// ReadSecret returns value, or the content of the file for @FILE. Errors never contain the secret.
func ReadSecret(value string) (_ string, err error) {
	if path, ok := strings.CutPrefix(value, "@"); ok {
		value, err = readSecretFile(path)
		if err != nil {
			return "", err
		}
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return "", errors.New("contains a space or a non-ASCII character, which a request cannot carry")
	}
	return value, nil
}

func readSecretFile(path string) (string, error) {
	content, err := textfile.Read(path)
	if err != nil {
		return "", fmt.Errorf("read secret: %w", err)
	}
	value := strings.TrimSpace(string(content))
	if value == "" {
		return "", fmt.Errorf("%s is empty", path)
	}
	if strings.Contains(value, "\n") {
		return "", fmt.Errorf("%s has several lines; want only the secret", path)
	}
	return value, nil
}

func acceptAny(string) error { return nil }

func oneOf(choices string) func(string) error {
	return func(text string) error {
		if allowed := strings.Fields(choices); !slices.Contains(allowed, text) {
			return fmt.Errorf("%.64q is none of %s", text, strings.Join(allowed, ", "))
		}
		return nil
	}
}

// CheckName accepts node and cluster names that are safe to print, type and use in paths.
func CheckName(name string) error {
	if len(name) > 255 || strings.ContainsFunc(name, func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_", r)
	}) {
		return fmt.Errorf("%.64q is not a name of letters, digits, dot, dash and underscore", name)
	}
	return nil
}

func checkHTTPS(text string) error {
	u, err := url.Parse(text)
	isHTTPS := err == nil && u.Scheme == "https"
	if text != "" && !isHTTPS {
		return fmt.Errorf("%q is not an https:// URL", text)
	}
	return nil
}

func checkPathSegment(token string) error {
	if strings.Contains(token, "/") {
		return errors.New("contains a slash, but must fit in one path segment")
	}
	return nil
}

func checkKey(key string) error {
	if _, err := keyring.Parse(key); err != nil {
		return fmt.Errorf("%w; to read it from a file, write @FILE", err)
	}

	return nil
}

func checkCandidate(text string) error {
	_, _, err := webrtc.ParseCandidate(text)
	return err
}

func parseNetworks(text string) (any, error) { return inet.ParseNetworks(splitList(text)...) }

// parseProxies has a word for the empty list, because an empty value means the default.
func parseProxies(text string) (any, error) {
	if strings.EqualFold(text, "none") {
		return inet.Networks{}, nil
	}

	return parseNetworks(text)
}

func inRange(bounds string) func(string) (any, error) {
	return func(text string) (any, error) {
		var low, high int64
		_, _ = fmt.Sscan(bounds, &low, &high) // a constant from a tag
		n, err := parseBetween(text, low, high)
		return int(n), err
	}
}

func parseLevel(text string) (any, error) {
	if text == "warning" {
		text = "warn"
	}
	var level slog.Level
	err := cmp.Or(oneOf("debug info warn error")(text), level.UnmarshalText([]byte(text)))
	return level, err
}

func checkRTPPorts(text string) error {
	_, err := rtsp.ParsePorts(text)
	return err
}
