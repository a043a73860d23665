package telemetry

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"reflect"
	"regexp"
)

// Handler returns a handler that passes each line on without its secrets. All lines of a peer go through it,
// so code that logs need not remove any.
func (s *Secrets) Handler(next slog.Handler) slog.Handler { return hidingHandler{next, s} }

type hidingHandler struct {
	slog.Handler

	secrets *Secrets
}

func (h hidingHandler) Handle(ctx context.Context, line slog.Record) error {
	attrs := make([]slog.Attr, 0, line.NumAttrs())
	for a := range line.Attrs {
		attrs = append(attrs, h.secrets.hideInAttr(a))
	}

	clean := slog.NewRecord(line.Time, line.Level, h.secrets.hideInMessage(line.Message), line.PC)
	clean.AddAttrs(attrs...)

	return h.Handler.Handle(ctx, clean)
}

func (h hidingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.secrets.Handler(h.Handler.WithAttrs(h.secrets.hideInAttrs(attrs)))
}

func (h hidingHandler) WithGroup(name string) slog.Handler {
	return h.secrets.Handler(h.Handler.WithGroup(name))
}

func (s *Secrets) hideInAttrs(attrs []slog.Attr) []slog.Attr {
	clean := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		clean[i] = s.hideInAttr(a)
	}

	return clean
}

func (s *Secrets) hideInAttr(a slog.Attr) slog.Attr {
	a.Value = a.Value.Resolve()

	switch a.Value.Kind() {
	case slog.KindString:
		return slog.String(a.Key, s.Hide(a.Value.String()))
	case slog.KindGroup:
		return slog.GroupAttrs(a.Key, s.hideInAttrs(a.Value.Group())...)
	case slog.KindAny:
		return slog.Attr{Key: a.Key, Value: s.hideInAny(a.Value.Any())}
	default: // a number, a boolean or a time
		return a
	}
}

// hideInAny keeps the shape that a list, a map or a struct has in JSON.
func (s *Secrets) hideInAny(value any) slog.Value {
	switch value.(type) {
	case nil:
		return slog.Value{}
	case error, fmt.Stringer, []byte:
		return slog.StringValue(s.Hide(fmt.Sprintf("%s", value)))
	}

	if v := reflect.ValueOf(value); v.Kind() == reflect.String { // most lines have an ID, and JSON costs more
		return slog.StringValue(s.Hide(v.String()))
	}

	encoded, err := json.Marshal(value)
	if err != nil {
		return slog.StringValue(s.Hide(fmt.Sprint(value)))
	}

	clean := s.hideInJSON(encoded)
	if bytes.Equal(clean, encoded) {
		return slog.AnyValue(value)
	}

	var decoded any
	_ = json.Unmarshal(clean, &decoded) // only its strings have changed

	return slog.AnyValue(decoded)
}

var jsonString = regexp.MustCompile(`"(?:[^"\\]|\\.)*"`)

// hideInJSON works on each string without its escapes, so that valid JSON stays valid.
func (s *Secrets) hideInJSON(document []byte) []byte {
	return jsonString.ReplaceAllFunc(document, func(quoted []byte) []byte {
		var text string
		_ = json.Unmarshal(quoted, &text) // the document is valid

		if clean := s.Hide(text); clean != text {
			quoted, _ = json.Marshal(clean) // cannot fail
		}

		return quoted
	})
}

// HideInFile is [Secrets.Hide] for a file of the debug bundle: a JSON document, or lines of JSON or text.
func (s *Secrets) HideInFile(content []byte) (clean []byte) {
	if json.Valid(content) {
		return s.hideInJSON(content)
	}

	for line := range bytes.Lines(content) {
		if json.Valid(line) {
			clean = append(clean, s.hideInJSON(line)...)
		} else {
			clean = append(clean, s.Hide(string(line))...)
		}
	}

	return clean
}
