package config

import (
	"errors"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/goccy/go-yaml"
	"github.com/goccy/go-yaml/lexer"
	"github.com/goccy/go-yaml/token"
)

// tokenize returns tokens that the parser reads correctly, in bounded time and memory.
func tokenize(text string) (token.Tokens, error) {
	marks := 0 // an estimate of the tokens, each of which takes hundreds of bytes
	for _, mark := range []string{"[", "]", "{", "}", ",", ":", "- ", "\n"} {
		marks += strings.Count(text, mark)
	}
	if marks > maxNodes {
		return nil, errorAt(1, "more than %d lines and punctuation marks", maxNodes)
	}
	tokens := repair(lexer.Tokenize(text))
	return tokens, checkShape(tokens)
}

// repair works around three faults of the library. It ignores the rest of a file after an empty document. Within
// braces it splits the address in [host:port] at the colon. And it takes the key after an empty item for that item.
// go.yaml.in/yaml is no way out, because it refuses files that releases have read; see TestLenientFormsStillLoad.
func repair(tokens token.Tokens) (repaired token.Tokens) {
	var open []token.Type // brackets and braces
	last := new(token.Token)
	for _, t := range tokens {
		switch {
		case t.Type == token.CommentType, t.Type == token.DocumentHeaderType && last.Type == t.Type:
			continue
		case t.Type == token.SequenceStartType, t.Type == token.MappingStartType:
			open = append(open, t.Type)
		case last.Type == token.SequenceEntryType && t.Position.Column == last.Position.Column && t.NextType() == token.MappingValueType:
			repaired.Add(token.New("null", " null", &token.Position{Line: last.Position.Line, Column: last.Position.Column + 2}))
		case len(open) == 0:
		case t.Type == token.SequenceEndType, t.Type == token.MappingEndType:
			open = open[:len(open)-1]
		case open[len(open)-1] == token.SequenceStartType && isWordPart(last) && isWordPart(t) && touches(t):
			last.Type = token.StringType
			last.Indicator = token.NotIndicator
			last.Value += t.Value
			continue
		}
		repaired.Add(t)
		last = t
	}
	return repaired
}

// isWordPart reports whether t is an unquoted scalar, or a colon without a space after it.
func isWordPart(t *token.Token) bool {
	if t.Type == token.MappingValueType {
		return t.Next != nil && touches(t.Next)
	}
	const maxWord = 4096 // bytes; joining takes quadratic time
	return t.Indicator == token.NotIndicator && t.Type != token.InvalidType && len(t.Value) < maxWord
}

// touches reports whether no space comes before t.
func touches(t *token.Token) bool { return strings.IndexFunc(t.Origin, unicode.IsSpace) != 0 }

// checkShape enforces maxDepth and maxKeys before the parser runs.
func checkShape(tokens token.Tokens) error {
	type block struct{ column, keys int }
	var blocks []block // open block collections, outermost first
	flows := 0         // open brackets
	for _, t := range tokens {
		isKey := t.NextType() == token.MappingValueType
		startsEntry := isKey || t.Type == token.SequenceEntryType
		switch {
		case t.Type == token.SequenceStartType || t.Type == token.MappingStartType:
			flows++
		case t.Type == token.SequenceEndType || t.Type == token.MappingEndType:
			flows--
		case flows == 0 && startsEntry:
			blocks = slices.DeleteFunc(blocks, func(b block) bool { return b.column > t.Position.Column })
			if len(blocks) == 0 || blocks[len(blocks)-1].column < t.Position.Column {
				blocks = append(blocks, block{column: t.Position.Column})
			}
			if inner := &blocks[len(blocks)-1]; isKey || t.NextType() == token.SequenceEntryType {
				inner.keys++
				if inner.keys > maxKeys {
					return errorAt(t.Position.Line, "more than %d keys or empty items at one level", maxKeys)
				}
			}
		}
		if len(blocks)+flows > maxDepth {
			return errorAt(t.Position.Line, "more than %d levels of nesting", maxDepth)
		}
	}
	return nil
}

const useQuotes = "put quotes around a value that starts with one of @ * & ! % [ { or contains a colon and a space"

var leadingKey = regexp.MustCompile(`^[-\s]*([a-z_-]{1,40}: )`)

// syntaxError adds the key and advice to an error of the parser, and drops its excerpt of the file.
func syntaxError(text string, err error) error {
	at, ok := errors.AsType[yaml.Error](err)
	if !ok || at.GetToken() == nil {
		return errorAt(1, "not YAML; want key: value on each line")
	}
	lines := strings.Split(text, "\n")
	number := max(1, min(at.GetToken().Position.Line, len(lines)))
	line := lines[number-1]
	key := ""
	message := at.GetMessage()
	if found := leadingKey.FindStringSubmatch(line); found != nil {
		key = found[1]
	}
	switch {
	case strings.HasPrefix(strings.TrimLeft(line, " "), "\t"):
		message = "the line is indented with a tab; use spaces"
	case strings.Contains(message, "already defined"):
	case strings.Contains(line, `\`):
		message = "not valid YAML; put single quotes around a value with a backslash"
	case strings.Contains(message, "header option"): // it quotes the value
		message = "put quotes around a value that starts with | or >"
	default:
		message += "; want key: value on each line, indented like its neighbours; " + useQuotes
	}
	return errorAt(number, "%s%.300s", key, message)
}
