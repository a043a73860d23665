package otlp

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// collector answers the first request with a status, and later ones with 200.
type collector struct {
	status     int
	retryAfter string
	calls      int
}

func (c *collector) RoundTrip(*http.Request) (*http.Response, error) {
	c.calls++
	if c.calls > 1 {
		c.status = http.StatusOK
	}
	return &http.Response{StatusCode: c.status, Header: http.Header{"Retry-After": {c.retryAfter}}, Body: http.NoBody}, nil
}

func TestExportRetriesByRetryAfter(t *testing.T) {
	for _, c := range []struct {
		status         int
		retryAfter     string
		calls, seconds int
	}{
		{429, "7", 2, 7},
		{502, "", 2, 1},
		{503, "Sat, 01 Jan 2000 00:00:09 GMT", 2, 9},
		{504, "soon", 2, 1},
		{503, "100", 1, 30},
		{500, "1", 1, 0},
		{400, "", 1, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			to := &collector{status: c.status, retryAfter: c.retryAfter}
			e := exporter{client: http.Client{Transport: to}, endpoint: "http://localhost", header: http.Header{}}
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			start := time.Now()
			err := e.ExportSpans(ctx, nil)
			if took := time.Since(start).Round(time.Second); to.calls != c.calls || int(took.Seconds()) != c.seconds || (err == nil) != (c.calls == 2) {
				t.Errorf("%v: %d calls in %s, %v", c, to.calls, took, err)
			}
		})
	}
}

func TestSwitchesIgnoreCase(t *testing.T) {
	env := map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://localhost", "OTEL_SDK_DISABLED": "True"}
	if traces, err := Open(t.Context(), "", func(name string) (string, bool) { return env[name], true }); traces != nil || err != nil {
		t.Errorf("Open = %v, %v; want no tracing", traces, err)
	}
}
