package jsonapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"mime"
	"net/http"
	"reflect"
	"slices"
	"strings"

	"github.com/xrash/smetrics"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const maxBody = 64 << 10 // bytes: SRS sends one or two kilobytes

// Decode reads a JSON body, in UTF-8 or with a byte order mark, into a struct. A key that the struct
// lacks is no error, because scripts and newer origins send such keys. It becomes a warning in the
// answer and in the audit log.
func Decode(r *http.Request, into any) error { return DecodeUpTo(r, maxBody, into) }

// DecodeUpTo is Decode for a body of up to limit bytes.
func DecodeUpTo(r *http.Request, limit int, into any) error {
	if kind, _, err := mime.ParseMediaType(r.Header.Get("Content-Type")); err != nil || kind != "application/json" {
		return Refuse(http.StatusUnsupportedMediaType, "Content-Type must be application/json")
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, int64(limit)+1))
	if len(body) > limit {
		return Refuse(http.StatusRequestEntityTooLarge, fmt.Sprintf("body is larger than %d KB", limit>>10))
	}
	if err == nil {
		body, _, err = transform.Bytes(unicode.BOMOverride(transform.Nop), body)
	}
	if err != nil {
		return Refuse(http.StatusBadRequest, "body cannot be read")
	}
	if warnings := ignoredKeys(r, body, jsonKeys(into)); len(warnings) > 0 {
		*warningsOf(r) = warnings
		if recorder, ok := r.Context().Value(recorderKey{}).(*Recorder); ok {
			recorder.Warnings = warnings
		}
	}
	err = json.Unmarshal(body, into)
	if err != nil {
		return badBody(body, err)
	}
	return nil
}

// badBody explains a decoding error in the terms of JSON.
func badBody(body []byte, err error) error {
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
		article := "a"
		if wrong.Value == "array" || wrong.Value == "object" {
			article = "an"
		}
		return BadField(wrong.Field, fmt.Sprintf("is %s %.40s; want %s", article, wrong.Value, jsonName(wrong.Type.Kind())))
	}
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok && syntax.Offset > 0 {
		line := 1 + bytes.Count(body[:syntax.Offset-1], []byte("\n"))
		return Refuse(http.StatusBadRequest, fmt.Sprintf("body: line %d: %v; want JSON in UTF-8", line, err))
	}
	return Refuse(http.StatusBadRequest, "body: want a JSON object, such as {}")
}

// jsonName returns the JSON term for a kind.
func jsonName(kind reflect.Kind) string {
	switch kind {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "true or false"
	case reflect.Slice:
		return "a list of strings"
	case reflect.Struct:
		return "an object"
	default:
		return "a number, whole and not negative"
	}
}

// jsonKeys lists the keys of the struct that body points to.
func jsonKeys(body any) (keys []string) {
	for _, field := range reflect.VisibleFields(reflect.TypeOf(body).Elem()) {
		if key, _, _ := strings.Cut(field.Tag.Get("json"), ","); key != "" {
			keys = append(keys, key)
		}
	}
	return keys
}

// maxUnknownKeys bounds the keys that the warnings of one request name.
const maxUnknownKeys = 8

// ignoredKeys describes the unknown keys of a body, and the known keys that were put in the query.
func ignoredKeys(r *http.Request, body []byte, known []string) (warnings []string) {
	var sent map[string]json.RawMessage
	_ = json.Unmarshal(body, &sent) // Decode reports a malformed body
	unknown := slices.DeleteFunc(slices.Sorted(maps.Keys(sent)), func(key string) bool {
		return slices.ContainsFunc(known, func(k string) bool { return strings.EqualFold(k, key) })
	})
	for i, key := range unknown {
		if i == maxUnknownKeys {
			warnings = append(warnings, fmt.Sprintf("%d more unknown keys are ignored", len(unknown)-i))
			break
		}
		warnings = append(warnings, unknownKey(fmt.Sprintf("%.64s", key), known))
	}
	query := r.URL.Query()
	for _, key := range known {
		if query.Has(key) {
			warnings = append(warnings, fmt.Sprintf("key %q is ignored in the query; put it in the body", key))
		}
	}
	return warnings
}

func unknownKey(key string, known []string) string {
	text := fmt.Sprintf("unknown key %q is ignored", key)
	if len(known) == 0 {
		return text
	}
	similar := func(k string) bool { return smetrics.WagnerFischer(strings.ToLower(key), k, 1, 1, 1) <= len(k)/3 }
	if i := slices.IndexFunc(known, similar); i >= 0 {
		text += fmt.Sprintf(" (did you mean %q?)", known[i])
	}
	return text + "; allowed: " + strings.Join(known, ", ")
}
