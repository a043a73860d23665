package admin

import (
	"context"
	"log/slog"
	"net/http"
)

// auditWriter records the outcome of a write for the audit log.
type auditWriter struct {
	http.ResponseWriter
	err      error
	details  []any    // keys and values for the log
	warnings []string // about keys that were ignored
}

// Unwrap is for http.ResponseController.
func (a *auditWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// auditKey is the context key of a request's *auditWriter.
type auditKey struct{}

// auditDetail adds a key and value to the audit log line. Never pass a secret.
func auditDetail(r *http.Request, key string, value any) {
	if written, ok := r.Context().Value(auditKey{}).(*auditWriter); ok {
		written.details = append(written.details, key, value)
	}
}

// anyLevel is a handler that ignores the log level. Loggers derived by With do not.
type anyLevel struct{ slog.Handler }

// Enabled implements slog.Handler.
func (anyLevel) Enabled(context.Context, slog.Level) bool { return true }
