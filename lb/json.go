package lb

import (
	"encoding/json"
	"errors"
)

// ErrTooLarge means that an answer would take too much memory.
var ErrTooLarge = errors.New("answer is too large")

// maxDecoded bounds the estimated memory of a decoded answer, in bytes. SRS's lists reach it at about
// 30,000 streams or 50,000 clients.
const maxDecoded = 128 << 20

// DecodeJSON is [json.Unmarshal] for an answer of an origin or of another peer. A limit on the text
// is not enough: the three bytes of an empty entry in a list become hundreds. It returns
// [ErrTooLarge] before it allocates anything.
func DecodeJSON(text []byte, into any) error {
	if decodedSize(text) > maxDecoded {
		return ErrTooLarge
	}
	return json.Unmarshal(text, into)
}

// decodedSize estimates the bytes that valid JSON takes as maps or structs. Invalid JSON takes none,
// because [json.Unmarshal] checks the syntax first.
func decodedSize(text []byte) int64 {
	const perObject, perField, perElement = 384, 64, 256 // bytes; an element may become a struct
	var objects, arrays, commas, fields int64
	inString := false
	for i := 0; i < len(text); i++ {
		c := text[i]
		switch {
		case c == '\\':
			i++ // an escaped quote does not end the string
		case c == '"':
			inString = !inString
		case inString:
		case c == '{':
			objects++
		case c == '[':
			arrays++
		case c == ',':
			commas++
		case c == ':':
			fields++
		}
	}
	elements := objects + arrays + commas - fields // each value follows a bracket or a comma
	return int64(len(text)) + objects*perObject + fields*perField + elements*perElement
}
