package routing_test

import (
	"slices"
	"testing"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"

	"srsx/proxy"
	"srsx/proxy/session/routing"
	"srsx/proxy/tracing"
)

func TestEachSessionHasItsOwnTrace(t *testing.T) {
	recorder := tracetest.NewSpanRecorder()
	tracer := sdk.NewTracerProvider(sdk.WithSpanProcessor(recorder)).Tracer("srsx")
	r := run(t, newFake(liveOrigin("a")), routing.Config{Tracer: tracer, Admission: &admission{}})
	outer, _ := tracer.Start(t.Context(), "another session")
	s, err := r.Open(outer, request())
	if err != nil {
		t.Fatal(err)
	}
	mustDial(t, s)
	tracing.Step(tracing.WithSession(t.Context(), s), "handshake")(nil)
	s.Count(1, 0)
	s.Count(1, 0)
	s.End(proxy.ErrSlow)

	spans := recorder.Ended()
	root := spans[len(spans)-1]
	if root.Name() != "rtmp publish" || root.Parent().IsValid() || len(root.Events()) != 1 || root.Status().Code != codes.Error {
		t.Errorf("last span = %+v; want a failed root with one event", root)
	}
	var steps []string
	for _, span := range spans {
		if span.Parent().Equal(root.SpanContext()) {
			steps = append(steps, span.Name())
		}
	}
	if want := []string{"identify", "hooks", "place", "dial", "handshake"}; !slices.Equal(steps, want) {
		t.Errorf("steps = %v; want %v", steps, want)
	}
}
