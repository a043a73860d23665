package edgelink

import (
	"encoding/json"
	"strings"
	"unicode"

	"srsx/lb"
)

// printable cuts a text to limit bytes, and replaces what could control a terminal or start a line of a log.
func printable(text string, limit int) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) && r != unicode.ReplacementChar {
			return r
		}

		return '?'
	}, text[:min(len(text), limit)])
}

// word is printable for a name, which must stay one column and one part of a path.
func word(text string) string {
	return strings.NewReplacer(" ", "_", "/", "_", ",", "_").Replace(printable(text, maxName))
}

// cleanJSON makes all texts of an edge's answer printable, and all numbers safe to add up.
func cleanJSON(message []byte) ([]byte, error) {
	if len(message) == 0 {
		return nil, nil // the edge does not know the call
	}

	var value any
	if err := lb.DecodeJSON(message, &value); err != nil {
		return nil, err
	}

	return json.Marshal(cleanValue(value))
}

func cleanValue(value any) any {
	const maxNumber = 1 << 48

	switch v := value.(type) {
	case string:
		return printable(v, maxText)
	case float64:
		return min(max(v, 0), maxNumber)
	case []any:
		for i := range v {
			v[i] = cleanValue(v[i])
		}
	case map[string]any:
		for key := range v {
			v[key] = cleanValue(v[key])
		}
	}

	return value
}
