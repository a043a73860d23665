package proxy

import (
	"context"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"
)

// Trace is the trace of one session: a span from when its client came until it ends,
// with one for each thing that it waited for. Nil traces nothing, and costs nothing.
type Trace struct {
	tracer trace.Tracer
	ctx    context.Context //nolint:containedctx // which span the steps belong to
	flows  atomic.Bool     // media has passed
}

// StartTrace returns the trail of a client that may be refused yet.
func StartTrace(ctx context.Context, tracer trace.Tracer, req Request) *Trace {
	if tracer == nil {
		return nil
	}
	now := time.Now()
	came := req.Connected
	if came.IsZero() {
		came = now
	}
	ctx, _ = tracer.Start(context.WithoutCancel(ctx), req.Kind+" "+req.Direction(),
		trace.WithTimestamp(came), trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
			attribute.String("srsx.stream", req.Stream.String()), attribute.String("client.address", req.Client.Addr().String())))
	_, identify := tracer.Start(ctx, "identify", trace.WithTimestamp(came))
	identify.End(trace.WithTimestamp(now))
	return &Trace{tracer: tracer, ctx: ctx}
}

// traceKey is where the context of a session has its trail, if it is traced.
type traceKey struct{}

// Traced returns a context for what is done for a session: its [Step]s are those of the
// session's trace.
func Traced(ctx context.Context, s Session) context.Context {
	t, ok := s.Context().Value(traceKey{}).(*Trace)
	if !ok {
		return ctx
	}
	return context.WithValue(ctx, traceKey{}, t)
}

// Step begins something that a session waits for beside its Open and Dial; the result
// ends it. The context is the session's own, or one of [Traced].
func Step(ctx context.Context, name string) (done func(error)) {
	t, _ := ctx.Value(traceKey{}).(*Trace)
	return t.Step(name)
}

// Step begins something that the session waits for; the result ends it.
func (t *Trace) Step(name string) (done func(error)) {
	if t == nil {
		return func(error) {}
	}
	_, span := t.tracer.Start(t.ctx, name)
	return func(err error) { endSpan(span, err) }
}

// FirstByte notes that media passes, the first time.
func (t *Trace) FirstByte() {
	if t != nil && !t.flows.Load() && !t.flows.Swap(true) {
		trace.SpanFromContext(t.ctx).AddEvent("first byte")
	}
}

// End ends the trail. The attributes tell how the session went.
func (t *Trace) End(err error, about ...attribute.KeyValue) {
	if t != nil {
		span := trace.SpanFromContext(t.ctx)
		span.SetAttributes(about...)
		endSpan(span, err)
	}
}

func endSpan(span trace.Span, err error) {
	if ReasonClass(err) != "done" {
		span.SetStatus(codes.Error, ReasonText(err))
	}
	span.End()
}

// Attach returns a context whose [Step] calls belong to the trace.
func (t *Trace) Attach(ctx context.Context) context.Context {
	if t == nil {
		return ctx
	}
	return context.WithValue(ctx, traceKey{}, t)
}
