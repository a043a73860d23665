package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"srsx/cluster/gossip"
	"srsx/cluster/keyring"
	"srsx/cluster/textfile"
	"srsx/proxy/certs"
	"srsx/proxy/identify"
	"srsx/proxy/webrtc"
)

// syntax says how the text of a setting is read.
type syntax struct {
	Secret bool // the value must never be printed

	parse      func(text string) (any, error) // returns the type of the field
	hint       string                         // appended to the help
	allowEmpty bool                           // an empty variable or key is a value; otherwise it counts as unset
	repeatable bool                           // the flag may be given several times
}

// syntaxOf returns the syntax for an "as" tag: a name, followed by its arguments.
func syntaxOf(tag string) syntax {
	name, args, _ := strings.Cut(tag, " ")
	return map[string]syntax{
		"string":   {parse: checked(acceptAny), allowEmpty: true},
		"address":  {parse: checked(acceptAny)},
		"enum":     {parse: checked(oneOf(args))},
		"name":     {parse: checked(CheckName)},
		"https":    {parse: checked(checkHTTPS)},
		"listener": {parse: parseListener, allowEmpty: true, hint: " (port or ip:port, off disables)"},

		"secret":      secret(acceptAny),
		"path-secret": secret(checkPathSegment),
		"key":         secret(checkKey),

		"[]string":   {parse: listOf(acceptAny), allowEmpty: true},
		"subset":     {parse: listOf(oneOf(args)), allowEmpty: true},
		"hosts":      {parse: listOf(checkUpstream), allowEmpty: true},
		"domains":    {parse: listOf(certs.CheckName), allowEmpty: true},
		"candidates": {parse: listOf(checkCandidate), allowEmpty: true},
		"seeds":      {parse: listOf(gossip.CheckSeed), allowEmpty: true, repeatable: true},
		"networks":   {parse: parseNetworks},

		"bool":          {parse: parseBool},
		"switch":        {parse: parseSwitch},
		"range":         {parse: inRange(args)},
		"size":          {parse: parseSize},
		"time.Duration": {parse: parseDuration},
		"timeout":       {parse: parseTimeout},
		"slog.Level":    {parse: parseLevel},
	}[name]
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
	return strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' })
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
func ReadSecret(value string) (string, error) {
	path, ok := strings.CutPrefix(value, "@")
	if ok {
		content, err := textfile.Read(path)
		if err != nil {
			return "", fmt.Errorf("read secret: %w", err)
		}
		if value = strings.TrimSpace(string(content)); value == "" {
			return "", fmt.Errorf("%s is empty", path)
		}
	}
	if strings.ContainsFunc(value, func(r rune) bool { return r <= ' ' || r >= 0x7f }) {
		return "", errors.New("contains a space or a non-ASCII character, which a request cannot carry")
	}
	return value, nil
}

func acceptAny(string) error { return nil }

func oneOf(choices string) func(string) error {
	return func(text string) error {
		if allowed := strings.Fields(choices); !slices.Contains(allowed, text) {
			return fmt.Errorf("%q is none of %s", text, strings.Join(allowed, ", "))
		}
		return nil
	}
}

// CheckName accepts node and cluster names that are safe to print, type and use in paths.
func CheckName(name string) error {
	if len(name) > 255 || strings.ContainsFunc(name, func(r rune) bool {
		return !strings.ContainsRune("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_", r)
	}) {
		return fmt.Errorf("%q is not a name of letters, digits, dot, dash and underscore", name)
	}
	return nil
}

func checkHTTPS(text string) error {
	if u, err := url.Parse(text); text != "" && (err != nil || u.Scheme != "https") {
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
	_, err := keyring.Parse(key)
	return err
}

func checkCandidate(text string) error {
	_, _, err := webrtc.ParseCandidate(text)
	return err
}

func checkUpstream(host string) error {
	if _, err := netip.ParseAddr(host); err != nil && strings.ContainsAny(host, ":/[]@") {
		return fmt.Errorf("%q is neither an IP address nor a host name; for other ports, list the peer as an origin in the file", host)
	}
	return nil
}

// parseListener returns host:port, or an empty string for off.
func parseListener(value string) (any, error) {
	if value == "" || value == "off" {
		return "", nil
	}
	host, port, err := net.SplitHostPort(value)
	if err != nil {
		host, port = "", value
	}
	_, hostErr := netip.ParseAddr(host)
	known := host == "" || host == "localhost" || hostErr == nil
	if _, err := strconv.ParseUint(port, 10, 16); err != nil || !known {
		return "", fmt.Errorf("%q is not a port, ip:port or off", value)
	}
	return net.JoinHostPort(host, port), nil
}

func parseNetworks(text string) (any, error) { return identify.ParseNetworks(splitList(text)...) }

func parseBool(text string) (any, error) {
	b, err := strconv.ParseBool(cmp.Or(text, "false"))
	if err != nil {
		return nil, fmt.Errorf("%q is neither true nor false", text)
	}
	return b, nil
}

func parseSwitch(text string) (any, error) {
	switch text {
	case "on", "true", "1":
		return true, nil
	case "", "off", "false", "0":
		return false, nil
	}
	return nil, fmt.Errorf("%q is neither on nor off", text)
}

func inRange(bounds string) func(string) (any, error) {
	return func(text string) (any, error) {
		var low, high int
		_, _ = fmt.Sscan(bounds, &low, &high) // a constant from a tag
		n, err := strconv.Atoi(text)
		if err != nil || n < low || n > high {
			return nil, fmt.Errorf("%q is not a number from %d to %d", text, low, high)
		}
		return n, nil
	}
}

// parseSize reads a size such as 256MB as bytes. It returns 0 for unset and -1 for off.
func parseSize(value string) (any, error) {
	switch value {
	case "":
		return int64(0), nil
	case "off":
		return int64(-1), nil
	}
	number, shift := value, 0
	for unit, bits := range map[string]int{"KB": 10, "MB": 20, "GB": 30} {
		if before, ok := strings.CutSuffix(strings.ToUpper(value), unit); ok {
			number, shift = before, bits
		}
	}
	n, err := strconv.ParseInt(strings.TrimSpace(number), 10, 32)
	if err != nil || n <= 0 || shift == 0 {
		return nil, fmt.Errorf("%q is not a size such as 256MB, or off", value)
	}
	return n << shift, nil
}

func parseDuration(text string) (any, error) {
	d, err := time.ParseDuration(text)
	if err != nil || d < 0 {
		return nil, fmt.Errorf("%q is not a duration such as 30s", text)
	}
	return d, nil
}

func parseTimeout(text string) (any, error) {
	d, err := parseDuration(text)
	if d == time.Duration(0) {
		return nil, fmt.Errorf("%q is not above zero", text)
	}
	return d, err
}

func parseLevel(text string) (any, error) {
	var level slog.Level
	err := cmp.Or(oneOf("debug info warn error")(text), level.UnmarshalText([]byte(text)))
	return level, err
}
