package jsonapi

import (
	"context"
	"net/http"
)

// Recorder keeps the outcome of a write for the audit log.
type Recorder struct {
	http.ResponseWriter

	By       string // name of the caller
	Err      error
	Details  []any    // keys and values for the log
	Warnings []string // about keys that were ignored
}

// recorderKey is the context key of a request's *Recorder.
type recorderKey struct{}

// Record returns the writer and the request that a handler must use for its outcome to be recorded.
func Record(w http.ResponseWriter, r *http.Request) (*Recorder, *http.Request) {
	recorder := &Recorder{ResponseWriter: w}
	return recorder, r.WithContext(context.WithValue(r.Context(), recorderKey{}, recorder))
}

// Unwrap is for http.ResponseController.
func (r *Recorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }

// AuditDetail adds a key and value to the audit log line. Never pass a secret.
func AuditDetail(r *http.Request, key string, value any) {
	if recorder, ok := r.Context().Value(recorderKey{}).(*Recorder); ok {
		recorder.Details = append(recorder.Details, key, value)
	}
}

// CallerOf returns the name of a write's caller, as in the audit log.
func CallerOf(r *http.Request) string {
	if recorder, ok := r.Context().Value(recorderKey{}).(*Recorder); ok {
		return recorder.By
	}
	return ""
}
