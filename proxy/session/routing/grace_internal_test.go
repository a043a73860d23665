package routing

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/session/recovery"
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
		for offset, want := range map[time.Duration]error{-time.Second: recovery.ErrNoPublisher, time.Second: nil} {
			players.Go(func() {
				err := r.findPublisher(t.Context(), lb.Stream{Name: "cam"}, started.Add(offset))
				if !errors.Is(err, want) {
					t.Errorf("a publisher before its start plus %s: %v; want %v", offset, err, want)
				}
			})
		}
		players.Wait()
		if questions.Load() != 1 {
			t.Errorf("the peers were asked %d times; want once", questions.Load())
		}
	})
}
