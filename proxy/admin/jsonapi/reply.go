// Package jsonapi reads the requests and writes the responses of the system API and of SRS's API.
// It knows no route.
package jsonapi

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"strconv"

	"srsx/proxy"
	"srsx/proxy/inet/urltext"
)

// Object is a JSON object.
type Object = map[string]any

// WithData returns the body of a response that has v as its data.
func WithData(v any) Object { return Object{"data": v} }

// Action handles an API call and returns the response body.
type Action func(r *http.Request) (Object, error)

func (do Action) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var warnings []string
	body, err := do(r.WithContext(context.WithValue(r.Context(), warningsKey{}, &warnings)))
	Reply(w, body, err, warnings...)
}

// Reply sends {"code":0, ...body}, or the error. It hides a login that the error or a warning quotes.
func Reply(w http.ResponseWriter, body Object, err error, warnings ...string) {
	if recorder, ok := w.(*Recorder); ok {
		recorder.Err = err
	}
	status := http.StatusOK
	response := Object{"code": 0}
	maps.Copy(response, body)
	if err != nil {
		status = proxy.APIStatus(err)
		response = Object{"code": status, "error": urltext.HideLogins(err.Error())}
	}
	if status == http.StatusUnauthorized && w.Header().Get("WWW-Authenticate") == "" {
		w.Header().Set("WWW-Authenticate", "Bearer") // RFC 6750 section 3
	}
	for i, text := range warnings {
		warnings[i] = urltext.HideLogins(text)
	}
	if len(warnings) > 0 {
		response["warnings"] = warnings
	}
	text, err := json.Marshal(response)
	if err != nil {
		status = http.StatusInternalServerError
		text = []byte(`{"code":500,"error":"answer cannot be encoded"}`)
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(text)+1))
	w.WriteHeader(status)
	_, _ = w.Write(append(text, '\n'))
}

// Refuse returns an error that [Reply] sends with an HTTP status.
func Refuse(status int, reason string) error { return proxy.Refusal{Status: status, Reason: reason} }

// BadField returns the error for an invalid field or parameter.
func BadField(name, what string) error {
	return Refuse(http.StatusBadRequest, "field "+name+" "+what)
}

// Wrap prefixes err with its subject. It returns nil for nil.
func Wrap(err error, format string, subject any) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf(format+": %w", subject, err)
}

// warningsKey is the context key of the warnings for an action's answer.
type warningsKey struct{}

// warningsOf returns the warnings of a request. Outside an action they are discarded.
func warningsOf(r *http.Request) *[]string {
	if warnings, ok := r.Context().Value(warningsKey{}).(*[]string); ok {
		return warnings
	}
	return new([]string)
}

// Warn adds a warning to the response of an [Action].
func Warn(r *http.Request, text string) {
	warnings := warningsOf(r)
	*warnings = append(*warnings, text)
}

// Warnings returns the warnings that the response has so far.
func Warnings(r *http.Request) []string { return *warningsOf(r) }

// ClearWarnings removes them.
func ClearWarnings(r *http.Request) { *warningsOf(r) = nil }
