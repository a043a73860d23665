package otlp

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync/atomic"
	"time"

	sdk "go.opentelemetry.io/otel/sdk/trace"

	"srsx/lb/jobs"
)

const (
	minBackoff = time.Second // doubles
	maxTries   = 6
)

// exporter posts batches of spans.
type exporter struct {
	client   http.Client
	endpoint string
	header   http.Header
	closing  chan struct{}         // closed to end the retries
	notUntil time.Time             // by Retry-After; the SDK never exports concurrently
	failure  atomic.Pointer[error] // the result of the last request
}

// ExportSpans implements the SDK's SpanExporter. It retries as OTLP/HTTP prescribes ("Retryable
// Response Codes", "Throttling"), within the time that the SDK allows.
func (e *exporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	body, err := json.Marshal(encode(spans))
	if err != nil {
		return fmt.Errorf("encode spans: %w", err)
	}
	err = errors.New("collector has asked for a pause")
	backoff := jobs.Backoff{Min: minBackoff, Max: minBackoff << maxTries, Jitter: 0.5}
	var delay time.Duration

	for try, retry := 0, true; retry && try < maxTries && e.wait(ctx, delay); try++ {
		retry, err = e.post(ctx, body)
		e.failure.Store(new(err))
		if err == nil {
			return nil
		}
		delay = backoff.Next()
	}
	return fmt.Errorf("send spans: %w", err)
}

// wait waits for Retry-After, or else for the backoff. It returns false if it is interrupted.
func (e *exporter) wait(ctx context.Context, backoff time.Duration) bool {
	pause := cmp.Or(max(time.Until(e.notUntil), 0), backoff)
	if pause == 0 {
		return true
	}
	select {
	case <-time.After(pause):
		return true
	case <-ctx.Done():
	case <-e.closing:
	}
	return false
}

func (e *exporter) post(ctx context.Context, body []byte) (retry bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, e.endpoint, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	request.Header = e.header.Clone()
	request.Header.Set("Content-Type", "application/json")
	response, err := e.client.Do(request)
	if err != nil {
		return true, err
	}
	_ = response.Body.Close()
	switch response.StatusCode {
	case http.StatusTooManyRequests, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout:
		retry = true
		e.notUntil = time.Now().Add(retryAfter(response.Header.Get("Retry-After")))
	}
	if response.StatusCode >= http.StatusMultipleChoices {
		return retry, fmt.Errorf("collector answered %s", response.Status)
	}
	return false, nil
}

// retryAfter reads seconds or a date (RFC 9110 section 10.2.3), up to an hour. Other text gives 0.
func retryAfter(text string) time.Duration {
	if date, err := http.ParseTime(text); err == nil {
		return min(time.Until(date), time.Hour)
	}
	seconds, _ := strconv.ParseUint(text, 10, 16)
	return min(time.Duration(seconds)*time.Second, time.Hour)
}

// Shutdown implements the SDK's SpanExporter.
func (e *exporter) Shutdown(context.Context) error {
	e.client.CloseIdleConnections()
	return nil
}
