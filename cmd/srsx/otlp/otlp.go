// Package otlp exports traces as OTLP JSON over HTTP. OpenTelemetry's own exporter would link gRPC
// into every peer.
package otlp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
)

// Traces is a tracer that sends its spans in batches. It is safe for concurrent use.
type Traces struct {
	trace.Tracer
	provider    *sdk.TracerProvider
	exporter    *exporter
	stopRetries func()
}

// Open configures tracing from the standard OTEL_ variables, and returns nil if they name no
// collector. The SDK itself reads the variables for service, sampler and batching.
func Open(ctx context.Context, version string, env func(string) (string, bool)) (*Traces, error) {
	get := func(name string) string { value, _ := env(name); return strings.TrimSpace(value) }
	is := func(name, value string) bool { return strings.EqualFold(get(name), value) }
	endpoint := get("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	if base := get("OTEL_EXPORTER_OTLP_ENDPOINT"); endpoint == "" && base != "" {
		endpoint = strings.TrimRight(base, "/") + "/v1/traces"
	}
	if endpoint == "" || is("OTEL_SDK_DISABLED", "true") || is("OTEL_TRACES_EXPORTER", "none") {
		return nil, nil // nothing is traced
	}
	if !isHTTPURL(endpoint) {
		return nil, errors.New("OTEL_EXPORTER_OTLP_ENDPOINT is neither http:// nor https://")
	}
	for _, name := range []string{"OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL"} {
		if is(name, "grpc") {
			return nil, fmt.Errorf("%s: traces are sent over http only, usually to port 4318", name)
		}
	}
	e := &exporter{endpoint: endpoint, header: make(http.Header), closing: make(chan struct{})}
	for pair := range strings.SplitSeq(get("OTEL_EXPORTER_OTLP_HEADERS")+","+get("OTEL_EXPORTER_OTLP_TRACES_HEADERS"), ",") {
		if name, value, ok := strings.Cut(pair, "="); ok {
			if plain, err := url.PathUnescape(value); err == nil {
				value = plain
			}
			e.header.Set(strings.TrimSpace(name), strings.TrimSpace(value))
		}
	}
	res, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", "srsx"), attribute.String("service.version", version)), resource.WithHost(), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("OTEL_RESOURCE_ATTRIBUTES: %w", err)
	}
	provider := sdk.NewTracerProvider(sdk.WithBatcher(e), sdk.WithResource(res))
	return &Traces{Tracer: provider.Tracer("srsx"), provider: provider, exporter: e, stopRetries: sync.OnceFunc(func() { close(e.closing) })}, nil
}

// Failure returns the error of the last request to the collector, or nil. It omits the URL, which may hold a secret.
func (t *Traces) Failure() error {
	last := t.exporter.failure.Load()
	if last == nil {
		return nil
	}
	if urlErr, ok := errors.AsType[*url.Error](*last); ok {
		return urlErr.Err
	}
	return *last
}

// Close flushes the remaining spans, without retries.
func (t *Traces) Close(ctx context.Context) error {
	t.stopRetries()
	return t.provider.Shutdown(ctx)
}

// object is a JSON object. Names are lowerCamelCase, ids are hexadecimal, and 64-bit numbers are
// strings (OTLP 1.0, JSON Protobuf Encoding).
type object map[string]any

// encode builds an export request. All spans share one resource.
func encode(spans []sdk.ReadOnlySpan) object {
	list := make([]object, 0, len(spans))
	for _, s := range spans {
		list = append(list, encodeSpan(s))
	}
	res := object{}
	if len(spans) > 0 {
		res["attributes"] = attributes(spans[0].Resource().Attributes())
	}
	return object{"resourceSpans": []object{{
		"resource": res, "scopeSpans": []object{{"scope": object{"name": "srsx"}, "spans": list}},
	}}}
}

func encodeSpan(s sdk.ReadOnlySpan) object {
	span := object{
		"traceId": s.SpanContext().TraceID().String(), "spanId": s.SpanContext().SpanID().String(), "name": s.Name(),
		"kind": int(s.SpanKind()), "startTimeUnixNano": nanos(s.StartTime()), "endTimeUnixNano": nanos(s.EndTime()),
		"attributes": attributes(s.Attributes()),
	}
	if s.Parent().HasSpanID() {
		span["parentSpanId"] = s.Parent().SpanID().String()
	}
	events := []object{}
	for _, e := range s.Events() {
		events = append(events, object{"name": e.Name, "timeUnixNano": nanos(e.Time), "attributes": attributes(e.Attributes)})
	}
	span["events"] = events
	if status := s.Status(); status.Code == codes.Error {
		const failed = 2 // STATUS_CODE_ERROR, which differs from codes.Error
		span["status"] = object{"code": failed, "message": status.Description}
	}
	return span
}

func nanos(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

func attributes(list []attribute.KeyValue) []object {
	encoded := make([]object, 0, len(list))
	for _, a := range list {
		var value object
		switch a.Value.Type() {
		case attribute.BOOL:
			value = object{"boolValue": a.Value.AsBool()}
		case attribute.INT64:
			value = object{"intValue": strconv.FormatInt(a.Value.AsInt64(), 10)}
		default:
			value = object{"stringValue": a.Value.String()}
		}
		encoded = append(encoded, object{"key": string(a.Key), "value": value})
	}
	return encoded
}

func isHTTPURL(text string) bool {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return false
	}
	return u.Scheme == "http" || u.Scheme == "https"
}
