// Package tracing adds the steps of a session to its OpenTelemetry trace.
package tracing

import (
	"context"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"srsx/proxy"
)

// WithSession returns a context in which [Step] adds to the trace of a session.
func WithSession(ctx context.Context, s proxy.Session) context.Context {
	if span := trace.SpanFromContext(s.Context()); span.SpanContext().IsValid() {
		return trace.ContextWithSpan(ctx, span)
	}
	return ctx
}

// Step starts a child span if ctx belongs to a traced session. done ends the span.
func Step(ctx context.Context, name string) (done func(error)) {
	parent := trace.SpanFromContext(ctx)
	if !parent.SpanContext().IsSampled() {
		return func(error) {}
	}
	_, span := parent.TracerProvider().Tracer("srsx").Start(ctx, name)
	return func(err error) { EndSpan(span, err) }
}

// EndSpan ends a span, and marks it as failed unless err is a normal end.
func EndSpan(span trace.Span, err error) {
	if span.IsRecording() && !proxy.IsNormalEnd(err) {
		span.SetStatus(codes.Error, proxy.ReasonText(err))
	}
	span.End()
}
