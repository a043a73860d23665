package routing

import (
	"context"
	"strconv"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
	"srsx/proxy/tracing"
)

// startTrace starts a session's root span at the time that its client connected. tracer may be nil.
func startTrace(ctx context.Context, tracer trace.Tracer, req proxy.Request) context.Context {
	if tracer == nil {
		return ctx
	}
	connected := trace.WithTimestamp(req.Connected) // zero means now
	ctx, _ = tracer.Start(ctx, string(req.Kind)+" "+req.Direction(),
		connected, trace.WithNewRoot(), trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
			attribute.String("srsx.stream", req.Stream.String()), attribute.String("client.address", req.Client.Addr().String())))
	_, span := tracer.Start(ctx, "identify", connected)
	span.End()
	return ctx
}

func endTrace(ctx context.Context, info sessions.Info, originName string, err error) {
	if span := trace.SpanFromContext(ctx); span.IsRecording() {
		span.SetAttributes(
			attribute.String("srsx.origin_name", originName),
			attribute.String("srsx.origin", string(info.Origin)), attribute.String("srsx.session", strconv.FormatUint(info.ID, 10)),
			attribute.Int64("srsx.bytes_in", info.BytesIn), attribute.Int64("srsx.bytes_out", info.BytesOut))
		tracing.EndSpan(span, err)
	}
}

// endRefusedTrace replaces the stream's name by one that holds no mistyped key.
func endRefusedTrace(ctx context.Context, redacted lb.Stream, err error) {
	span := trace.SpanFromContext(ctx)
	span.SetAttributes(attribute.String("srsx.stream", redacted.String()))
	tracing.EndSpan(span, err)
}
