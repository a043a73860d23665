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
		"a small GOP":           {count: 51, size: 2000, step: 40, want: 1600 * ms},
		"a large key frame":     {count: 1, size: 1 << 20, want: 30 * ms},
		"4 s at 25 Mbit/s":      {count: 101, size: 125_000, step: 40, want: 3200 * ms},
		"faster than real time": {count: 1000, size: 10_000, step: 40, want: maxBatchTime},
		"timestamps that jump":  {count: 4, size: burst * payloadSize, step: 60_000, want: 30 * ms},
		"a full queue":          {count: 1, size: 2000, full: 200 * ms, want: 200 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			queue := &sendQueue{fullUntil: start.Add(c.full), perTick: make(map[time.Time]int)}

			err := (&pacer{conn: queue}).write(t.Context(), pictures(c.count, c.size, c.step))

			took := time.Since(start)
			if err != nil || queue.bytes != c.count*c.size || took > c.want || took <= c.want-3*sendTick {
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

// narrowLine has 8 Mbit/s, and notes the longest time that a packet waits for it.
type narrowLine struct {
	freeAt      time.Time
	longestWait time.Duration
}

func (l *narrowLine) Write(p []byte) (int, error) {
	const headers = 58 // bytes

	wait := max(time.Until(l.freeAt), 0)
	l.longestWait = max(l.longestWait, wait)
	l.freeAt = time.Now().Add(wait + time.Duration(len(p)+headers)*time.Microsecond)

	return len(p), nil
}

// A stream of 5 Mbit/s has a key frame of 80 kB, which takes 84 ms on the line. Its router holds 100 ms.
func TestViewerCatchesUpWithoutFloodingItsLine(t *testing.T) {
	const frameTime = 40 * time.Millisecond

	for name, c := range map[string]struct{ gop, cached, stalled int }{ // in frames
		"a new GOP":           {gop: 50, cached: 3},
		"a whole GOP":         {gop: 50, cached: 49},
		"a GOP of 10 s":       {gop: 250, cached: 249},
		"a stall of upstream": {gop: 50, cached: 1, stalled: 40},
	} {
		synctest.Test(t, func(t *testing.T) {
			frames := pictures(2000, 24_000, 40)
			keyFrame := make([]byte, 80_000)
			for i := 0; i < len(frames); i += c.gop {
				frames[i].Data = keyFrame
			}

			line := new(narrowLine)
			out := pacer{conn: line}
			zero := time.Now().Add(-time.Duration(c.cached) * frameTime)
			var lastTook time.Duration

			for sent := 0; sent < len(frames); {
				time.Sleep(time.Until(zero.Add(time.Duration(sent+1) * frameTime)))
				if sent == 100 {
					time.Sleep(time.Duration(c.stalled) * frameTime)
				}

				began := time.Now()
				live := min(int(began.Sub(zero)/frameTime), len(frames))
				_ = out.write(t.Context(), frames[sent:live])
				lastTook = time.Since(began)
				sent = live
			}

			if line.longestWait > 100*time.Millisecond || lastTook > 0 {
				t.Errorf("%s: a packet waits %v for the line, and a live frame %v for the pacer", name, line.longestWait, lastTook)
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
