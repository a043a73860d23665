//go:build full

package redislog_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/test/kit/redistest"
	"srsx/test/kit/waittest"
)

// Redis holds what was written while its clock was an hour ahead: an entry, and the leases of two dead processes.
func TestClockThatWasAheadBlocksNothing(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := redistest.Start(t)

	ahead := time.Now().Add(time.Hour)
	lease := fmt.Sprint(ahead.UnixMilli(), " 1 {}")
	entry := &redis.XAddArgs{
		Stream: "srsx:{test}:log", ID: fmt.Sprint(ahead.UnixMicro(), "-1"), Values: []any{"b", fsm.AppendBatch(nil, ahead, nil)},
	}
	err := errors.Join(
		s.XAdd(ctx, entry).Err(),
		s.HSet(ctx, "srsx:{test}:peers", "a", lease, "dead", lease).Err(),
		s.Set(ctx, "srsx:{test}:leader", "dead", time.Hour).Err(),
	)
	if err != nil {
		t.Fatal(err)
	}

	a := join(t, redislog.At(s.Addr, "", 0), "a")
	waittest.Eventually(t, "the restarted peer leads alone", func() bool { return a.Leads() && len(a.Peers()) == 1 })

	waittest.Eventually(t, "the log's time advances", func() (advances bool) {
		_, _ = a.Propose(ctx, fsm.Ready{ID: "none"})
		a.View(func(s *fsm.State) { advances = s.Now().Sub(ahead) > time.Second })

		return advances
	})
}
