package srt

import (
	"context"
	"errors"
	"fmt"
	"time"

	"srsx/proxy"
	"srsx/proxy/srt/wire"
)

// stepResult is the outcome of one handshake step.
type stepResult struct {
	cookie uint32 // from the induction response
	up     bool
	err    error
}

// resultOf reads a listener's handshake.
func resultOf(h wire.Handshake) stepResult {
	reason, rejected := h.Kind.Rejects()
	switch {
	case rejected:
		return stepResult{err: rejectedError{reason}}
	case h.IsInductionResponse():
		return stepResult{cookie: h.Cookie}
	case h.Kind == wire.Conclusion && !h.Old() && h.SocketID != 0:
		return stepResult{up: true}
	default:
		return stepResult{err: errBadReply}
	}
}

// stepResults takes results from a socket's reader to a [call].
type stepResults chan stepResult

func newStepResults() stepResults { return make(stepResults, 4) }

func (r stepResults) deliver(result stepResult) {
	select {
	case r <- result:
	default: // duplicates filled the queue; the handshake is retransmitted
	}
}

// call is the caller's side of a handshake with an origin (draft section 4.3.1).
type call struct {
	induction  wire.Handshake
	conclusion func(cookie uint32) []byte
	send       func(p []byte)
	results    stepResults
	timeout    time.Duration // for the first reply
}

// run sends each step until the origin answers it. A timeout is [proxy.ErrUnreachable].
func (c call) run(ctx context.Context) error {
	request := c.induction.Append(nil)
	c.send(request)

	resend := time.NewTicker(resendInterval)
	defer resend.Stop()
	timeout := time.NewTimer(c.timeout)
	defer timeout.Stop()

	for sent, concluding := time.Now(), false; ; {
		select {
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return fmt.Errorf("%w: %w", proxy.ErrUnreachable, errSilent)
			}
			return context.Cause(ctx)
		case <-timeout.C:
			if len(c.results) > 0 {
				continue // the origin answered in time; we were slow
			}
			return fmt.Errorf("%w: %w", proxy.ErrUnreachable, errSilent)
		case now := <-resend.C:
			wire.Delay(request, now.Sub(sent))
			sent = now
			c.send(request)
		case got := <-c.results:
			if got.up || got.err != nil {
				return got.err
			}
			if concluding {
				continue // a duplicate: another sequence number would open a second connection
			}
			concluding = true
			// The origin is alive. It may call hooks now, so only the caller's timeout applies.
			timeout.Stop()
			request = c.conclusion(got.cookie)
			sent = time.Now()
			c.send(request)
		}
	}
}
