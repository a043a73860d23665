package edge_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/proxy/edge"
)

// unmarked returns a frame of H.264 as SRS makes it from SRT. Every 25th is a recovery point.
func unmarked(n int) edge.Message {
	data := []byte{0x27, 1, 0, 0, 0}
	if n%25 == 0 {
		data = append(data, 0, 0, 0, 3, 6, 6, 0x80)
	}

	return edge.Message{Type: 9, Timestamp: uint32(40 * n), Data: append(data, 0, 0, 0, 3, 0x41, byte(n>>8), byte(n))}
}

func TestLongCacheOfUpstreamIsNotRepeated(t *testing.T) {
	for name, c := range map[string]struct{ from, to, want int }{"the same frames": {3, 520, 11}, "other frames": {1000, 1010, 11}} {
		synctest.Test(t, func(t *testing.T) {
			e, up := startEdge(t)
			up.spare = "b"
			up.grace = time.Minute
			w := watch(t, e)
			defer w.Close()

			send := func(from, to int) {
				for n := from; n < to; n++ {
					up.last().messages <- unmarked(n)
				}
			}
			send(475, 510)
			time.Sleep(time.Second)
			frames(t, w)

			up.last().end <- errors.New("reset")
			synctest.Wait()
			send(c.from, c.to)
			time.Sleep(2 * time.Second)
			send(c.to, c.to+1)

			if got := frames(t, w); len(got) != c.want {
				t.Errorf("%s: the viewer gets %d more; want %d", name, len(got), c.want)
			}
		})
	}
}
