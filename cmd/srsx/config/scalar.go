package config

import (
	"cmp"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// trim removes the spaces around a value. A blank value stays, so that it does not count as unset.
func trim(text string) string { return cmp.Or(strings.TrimSpace(text), text) }

// setScalar parses text as the type of into.
func setScalar(into reflect.Value, text string) (err error) {
	var value any
	switch {
	case into.Type() == reflect.TypeFor[time.Duration]():
		value, err = ParseDuration(text)
	case into.Kind() == reflect.Bool:
		value, err = parseBool(text)
	case into.CanFloat():
		value, err = parseNumber(text)
	case into.CanInt():
		value, err = parseWhole(text)
	case into.CanUint():
		value, err = parseBetween(text, 0, 1<<min(into.Type().Bits(), 32)-1)
	default:
		value = text
	}
	if err == nil {
		into.Set(reflect.ValueOf(value).Convert(into.Type()))
	}
	return err
}

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0", "":
		return false, nil
	}
	return false, fmt.Errorf("%.64q is neither true nor false (also: yes, no, on, off)", text)
}

// isOff reports whether text is a word that disables a listener or a cache.
func isOff(text string) bool {
	return slices.Contains([]string{"off", "no", "false"}, strings.ToLower(text))
}

// parseNumber reads the numbers of YAML 1.2, section 10.3.2, in which 010 is ten.
func parseNumber(text string) (float64, error) {
	digits := strings.NewReplacer("_", "", ".inf", "inf").Replace(strings.ToLower(text))
	if n, err := strconv.ParseFloat(digits, 64); err == nil && !math.IsNaN(n) {
		return n, nil
	}
	if n, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return float64(n), nil
	}
	return 0, fmt.Errorf("%.64q is not a number such as 2500 or 0.5", text)
}

// parseWhole accepts 100.0 and 1e6, as templates write them. It refuses 10.000, which is ten
// thousand in many countries.
func parseWhole(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 10, 64); err == nil {
		return n, nil
	}
	n, err := parseNumber(text)
	if err != nil || n != math.Trunc(n) || math.Abs(n) >= math.MaxInt64 || strings.HasSuffix(text, ".000") {
		return 0, fmt.Errorf("%.64q is not a whole number such as 2500", text)
	}
	return int64(n), nil
}

func parseBetween(text string, low, high int64) (int64, error) {
	n, err := parseWhole(text)
	if err != nil || n < low || n > high {
		return 0, fmt.Errorf("%.64q is not a number from %d to %d", text, low, high)
	}
	return n, nil
}

var sizeForm = regexp.MustCompile(`^\+?(\d+(?:\.\d\d?)?)\pZ*([kmgt])i?b?$`)

// parseSize reads a size such as 256MB or 1.5G as bytes; units are powers of 1024. It returns 0 for
// unset and -1 for off.
func parseSize(text string) (int64, error) {
	switch {
	case text == "":
		return 0, nil
	case text == "0" || isOff(text):
		return -1, nil
	}
	if found := sizeForm.FindStringSubmatch(strings.ToLower(text)); found != nil {
		n, _ := strconv.ParseFloat(found[1], 64)
		n = math.Ldexp(n, 10*strings.Index(" kmgt", found[2]))
		if n >= 1 && n < math.MaxInt64 {
			return int64(n), nil
		}
	}
	return 0, fmt.Errorf("%.64q is not a size such as 256MB or 1G, or off", text)
}

var durationPart = regexp.MustCompile(`([\d.]+)\pZ*(\pL+)\pZ*`)

// ParseDuration reads a duration that is not negative, such as 30s, 30 s, 1h 30min or 7 days. Only
// 0 needs no unit.
func ParseDuration(text string) (time.Duration, error) {
	d, err := time.ParseDuration(durationPart.ReplaceAllStringFunc(strings.ToLower(trim(text)), func(part string) string {
		found := durationPart.FindStringSubmatch(part)
		number := found[1]
		unit := found[2]
		switch strings.TrimSuffix(unit, "s") {
		case "msec", "millisecond":
			unit = "ms"
		case "sec", "second", "min", "minute", "hr", "hour":
			unit = unit[:1]
		case "d", "day":
			if days, err := strconv.ParseFloat(number, 64); err == nil {
				return fmt.Sprintf("%fh", days*24)
			}
		}
		return number + unit
	}))
	if err != nil || d < 0 {
		return 0, fmt.Errorf("%.64q is not a duration such as 30s; the units are ms, s, m, h and d", text)
	}
	return d, nil
}

func parseTimeout(text string) (time.Duration, error) {
	d, err := ParseDuration(text)
	if err == nil && d == 0 {
		return 0, fmt.Errorf("%q is not above zero", text)
	}
	return d, err
}
