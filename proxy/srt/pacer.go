package srt

import (
	"context"
	"io"
	"slices"
	"time"

	"srsx/lb/jobs"
	"srsx/proxy/edge"
)

const (
	payloadSize = 1316 // bytes: seven MPEG-TS packets

	// At most burst packets leave in a sendTick, which is 270 Mbit/s. gosrt sends once in each.
	burst = 256

	// catchUpSpeed is how much faster than real time a backlog leaves. A line for SRT is planned with 25 %
	// to spare (draft section 5.1.1).
	catchUpSpeed = 1.25
	// maxFrameGap is the longest step between timestamps, in ms, that is not a discontinuity.
	maxFrameGap = 1000
)

// pacer writes to an edge's viewer. SRT has no congestion control in live mode, so a backlog that left at
// once would overflow the line or the viewer's buffer. A new viewer's backlog is the cached GOP.
type pacer struct {
	conn io.Writer

	timestamp uint32    // the newest that it has written, in ms
	batchEnd  time.Time // when the last batch was due to end; zero before the first

	tickEnd time.Time
	sent    int // packets in this tick
}

// write spreads a batch evenly over the time that its media takes at catchUpSpeed. The batch is not empty.
// It fails only with the cause of ctx.
func (p *pacer) write(ctx context.Context, batch []edge.Message) error {
	start := time.Now()
	duration := p.plan(batch, start)

	size := 0
	for _, m := range batch {
		size += len(m.Data)
	}

	sent := 0
	for _, m := range batch {
		for payload := range slices.Chunk(m.Data, payloadSize) {
			due := time.Duration(float64(duration) * float64(sent) / float64(size))
			wait := due - time.Since(start)
			if wait >= sendTick && !jobs.Sleep(ctx, wait) {
				return context.Cause(ctx)
			}

			err := p.send(ctx, payload)
			if err != nil {
				return err
			}
			sent += len(payload)
		}
	}

	return nil
}

// plan returns how long a batch takes from now on.
func (p *pacer) plan(batch []edge.Message, now time.Time) time.Duration {
	if p.batchEnd.IsZero() {
		p.batchEnd = now
		p.timestamp = batch[0].Timestamp
	}

	var length time.Duration // of its media
	for _, m := range batch {
		step := int32(m.Timestamp - p.timestamp)
		isJump := step > maxFrameGap || step < -maxFrameGap
		if step > 0 && !isJump {
			length += time.Duration(step) * time.Millisecond
		}
		if step > 0 || isJump {
			p.timestamp = m.Timestamp
		}
	}

	credit := min(now.Sub(p.batchEnd), maxCredit)
	p.batchEnd = now.Add(min(time.Duration(float64(length)/catchUpSpeed), maxBatchTime) - credit)

	return max(p.batchEnd.Sub(now), 0)
}

// send waits until a payload is queued. gosrt has one error for a full queue and for a closed connection,
// but the shutdown packet of the latter ends the session, and with it ctx.
func (p *pacer) send(ctx context.Context, payload []byte) error {
	for {
		if now := time.Now(); !now.Before(p.tickEnd) {
			p.tickEnd = now.Add(sendTick)
			p.sent = 0
		}

		if p.sent < burst {
			p.sent++
			if _, err := p.conn.Write(payload); err == nil {
				return nil
			}
		}

		if !jobs.Sleep(ctx, time.Until(p.tickEnd)) {
			return context.Cause(ctx)
		}
	}
}
