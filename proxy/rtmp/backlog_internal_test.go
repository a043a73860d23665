package rtmp

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestStalledCopyIsDroppedByTimeWithinBoundsInBytes(t *testing.T) {
	for mbits, want := range map[int]int{2: 34, 16: 11, 100: 3} {
		synctest.Test(t, func(t *testing.T) {
			l := &leg{fed: true}
			seconds := 0
			for ; !l.checkBacklog(); seconds++ {
				time.Sleep(time.Second)
				l.backlog += mbits * 125_000
			}

			if seconds != want {
				t.Errorf("at %d Mbit/s the copy is dropped after %d s; want %d", mbits, seconds, want)
			}
		})
	}
}
