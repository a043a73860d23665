package proxy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"testing"

	"srsx/lb"
)

func TestErrorTable(t *testing.T) {
	for _, want := range []struct {
		err                    error
		status                 int
		retry                  bool
		reason, class, acquire string
		api                    int
	}{
		{ErrStreamName, 404, false, "not a stream name", "error", "error", 400},
		{ErrAmbiguous, 400, false, "ambiguous request: name the stream and the direction once", "error", "error", 400},
		{ErrLoop, 508, false, "relay loop", "error", "error", 400},
		{ErrForbidden, 403, false, "not allowed", "error", "error", 400},
		{ErrNoDecision, 503, true, "nobody can say whether this is allowed", "error", "error", 400},
		{ErrShutdown, 503, true, "peer is shutting down", "shutdown", "error", 400},
		{ErrMoved, 503, true, "stream moved to another origin", "moved", "error", 400},
		{ErrForgotten, 503, true, "placement forgotten by operator", "forgotten", "error", 400},
		{ErrDrained, 503, true, "origin drained", "drained", "error", 400},
		{ErrRemoved, 503, true, "origin removed", "removed", "error", 400},
		{ErrKicked, 503, true, "session ended by operator", "kicked", "error", 400},
		{ErrSlow, 503, true, "client reads too slowly", "slow", "error", 400},
		{ErrNotServed, 502, false, "origin does not serve the protocol", "origin", "error", 400},
		{ErrRefused, 403, false, "refused by the origin", "error", "error", 400},
		{ErrUnreachable, 502, true, "origin unreachable", "origin", "error", 400},
		{lb.ErrUndecided, 503, true, "placement undecided", "unplaced", "undecided", 503},
		{lb.ErrNoOrigin, 503, true, "no origin available", "unplaced", "no_origin", 503},
		{lb.ErrLimit, 503, true, "limit reached", "error", "limit", 429},
		{lb.ErrNotFound, 404, true, "not found", "error", "error", 404},
		{lb.ErrConflict, 503, true, "conflict", "error", "error", 409},
		{lb.ErrDuplicateOrigin, 502, true, "origin failed", "error", "error", 409},
		{lb.ErrClosed, 503, true, "balancer closed", "error", "error", 503},
		{context.DeadlineExceeded, 503, true, "context deadline exceeded", "timeout", "error", 400},
		{context.Canceled, 503, true, "context canceled", "error", "error", 400},
		{io.EOF, 502, true, "origin failed", "done", "error", 400},
		{errors.New("unknown"), 502, true, "origin failed", "error", "error", 400},
		{&LimitError{Limit: "sessions"}, 429, true, "limit reached: sessions", "error", "limit", 429},
		{Refusal{Status: 415, Reason: "own"}, 415, false, "own", "error", "error", 415},
		{errors.Join(lb.ErrNoOrigin, ErrUnreachable), 503, true, "no origin available", "origin", "no_origin", 503},
		{errors.Join(ErrMoved, ErrUnreachable), 503, true, "stream moved to another origin", "moved", "error", 400},
		{errors.Join(ErrUnreachable, context.DeadlineExceeded), 502, true, "origin unreachable", "origin", "error", 400},
		{errors.Join(lb.ErrUndecided, lb.ErrNoOrigin), 503, true, "placement undecided", "unplaced", "no_origin", 503},
		{errors.Join(lb.ErrUndecided, lb.ErrConflict), 503, true, "placement undecided", "unplaced", "undecided", 409},
		{errors.Join(lb.ErrUndecided, lb.ErrLimit), 503, true, "placement undecided", "unplaced", "undecided", 429},
		{errors.Join(lb.ErrNoOrigin, lb.ErrNotFound), 503, true, "no origin available", "unplaced", "no_origin", 404},
	} {
		err := fmt.Errorf("wrapped: %w", want.err)
		got := want
		refusal := RefusalOf(err)
		got.status = refusal.Status
		got.retry = refusal.Retryable
		got.reason = refusal.Reason
		got.class = ReasonClass(err)
		got.acquire = AcquireResult(err)
		got.api = APIStatus(err)
		if got != want {
			t.Errorf("%q: got %+v; want %+v", want.err, got, want)
		}
	}
	if class, result := ReasonClass(nil), AcquireResult(nil); class != "done" || result != "ok" {
		t.Errorf("labels for nil = %s, %s; want done, ok", class, result)
	}
}

func TestReasonsSurviveTheTripBetweenPeers(t *testing.T) {
	for _, row := range translations {
		if got := ParseRefusal(RefusalOf(row.err).Reason); row.status != 0 && !errors.Is(got, row.err) {
			t.Errorf("%q arrives as %v", row.err, got)
		}
	}
	if err := ParseRefusal("unknown"); err != nil {
		t.Errorf("ParseRefusal(unknown) = %v; want nil", err)
	}
}

func TestChangeOfCodecIsNoFailureButIsLogged(t *testing.T) {
	if got := ReasonText(ErrCodecChanged); got != ErrCodecChanged.Error() || !IsNormalEnd(ErrCodecChanged) {
		t.Errorf("the log says %q; want the cause of a normal end", got)
	}
}
