package routing

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/session/sessions"
)

func TestSharedQuestionGivesEachPlayerItsOwnAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		started := time.Now()
		var questions atomic.Int32
		r := New(nil, Config{PublishedElsewhere: func(context.Context, lb.Stream) sessions.Publishers {
			questions.Add(1)
			time.Sleep(time.Second)
			return sessions.Publishers{Oldest: started}
		}})
		var players sync.WaitGroup
		for offset, want := range map[time.Duration]bool{-time.Second: false, time.Second: true} {
			players.Go(func() {
				has, known := r.hasPublisher(t.Context(), lb.Stream{Name: "cam"}, started.Add(offset))
				if has != want || !known {
					t.Errorf("a publisher before its start plus %s: %t, known: %t; want %t", offset, has, known, want)
				}
			})
		}
		players.Wait()
		if questions.Load() != 1 {
			t.Errorf("the peers were asked %d times; want once", questions.Load())
		}
	})
}
