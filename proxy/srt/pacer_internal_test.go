package srt

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edge"
)

// sendQueue refuses packets as gosrt does, while it is full.
type sendQueue struct {
	fullUntil time.Time
	bytes     int
	perTick   map[time.Time]int
}

func (q *sendQueue) Write(p []byte) (int, error) {
	if time.Now().Before(q.fullUntil) {
		return 0, io.EOF
	}
	q.bytes += len(p)
	q.perTick[time.Now()]++
	return len(p), nil
}

func pictures(count, size int, step uint32) (batch []edge.Message) {
	data := make([]byte, size)
	for i := range uint32(count) {
		batch = append(batch, edge.Message{Timestamp: i*step - 500, Data: data}) // the clock wraps
	}
	return batch
}

func TestPacerSpreadsABacklog(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		count, size int
		step        uint32
		full, want  time.Duration
	}{
		"a small GOP":           {count: 50, size: 2000, step: 40},
		"a large key frame":     {count: 1, size: 1 << 20, want: 30 * ms},
		"4 s at 25 Mbit/s":      {count: 100, size: 125_000, step: 40, want: 97 * 32 * ms},
		"faster than real time": {count: 1000, size: 10_000, step: 40, want: 4000 * ms},
		"timestamps that jump":  {count: 4, size: burst * payloadSize, step: 60_000, want: 30 * ms},
		"a full queue":          {count: 1, size: 2000, full: 200 * ms, want: 200 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			queue := &sendQueue{fullUntil: start.Add(c.full), perTick: make(map[time.Time]int)}

			err := (&pacer{conn: queue}).write(t.Context(), pictures(c.count, c.size, c.step))

			if took := time.Since(start).Round(ms); err != nil || queue.bytes != c.count*c.size || took != c.want {
				t.Errorf("%s: %d bytes in %v, %v; want %d in %v", name, queue.bytes, took, err, c.count*c.size, c.want)
			}
			for _, n := range queue.perTick {
				if n > burst {
					t.Errorf("%s: %d packets at once", name, n)
				}
			}
		})
	}
}

func TestPacerEndsWithItsSession(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()

		out := pacer{conn: &sendQueue{fullUntil: time.Now().Add(time.Hour)}}
		if err := out.write(ctx, pictures(1, 100, 0)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("write = %v; want the context's error", err)
		}
	})
}
