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

	tickEnd time.Time
	sent    int // packets in this tick
}

// write sends the first burst of a batch at once, and the rest by its timestamps. It fails only with the
// cause of ctx.
func (p *pacer) write(ctx context.Context, batch []edge.Message) error {
	start := time.Now()
	for i, offset := range schedule(batch) {
		if wait := offset - time.Since(start); wait > 0 && !jobs.Sleep(ctx, wait) {
			return context.Cause(ctx)
		}

		for payload := range slices.Chunk(batch[i].Data, payloadSize) {
			if err := p.send(ctx, payload); err != nil {
				return err
			}
		}
	}
	return nil
}

// schedule returns when each message is due, from the start of the batch.
func schedule(batch []edge.Message) []time.Duration {
	offsets := make([]time.Duration, len(batch))
	var length time.Duration // of the media after the first burst
	var latest uint32
	size := 0

	for i, m := range batch {
		step := int32(m.Timestamp - latest)
		isJump := i == 0 || step > maxFrameGap || step < -maxFrameGap
		if step > 0 && !isJump && size > burst*payloadSize {
			length += time.Duration(step) * time.Millisecond
		}
		if step > 0 || isJump {
			latest = m.Timestamp
		}

		offsets[i] = length
		size += len(m.Data)
	}

	speed := max(catchUpSpeed, float64(length)/float64(maxBatchTime))
	for i := range offsets {
		offsets[i] = time.Duration(float64(offsets[i]) / speed)
	}
	return offsets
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
