package replicated_test

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

func TestItemsWaitForOlderPeers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := peers(t, 2)
		all[0].log.older.Store(true)
		if err := all[0].Store().WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "new", Value: "v"}); !errors.Is(err, lb.ErrOlderPeers) {
			t.Errorf("WriteItems = %v; want ErrOlderPeers", err)
		}

		lost := fsm.NewState()
		lost.Apply(1, time.Now(), fsm.MergeItem{Table: "t", Key: "saved", Value: "v", Revision: 1})
		all[0].Store().Restored(lost)
		all[0].Store().Restored(fsm.NewState())
		time.Sleep(time.Minute)
		if all[0].Store().Tables().Len() != 1 || all[1].Store().Tables().Len() != 0 {
			t.Error("a saved item is not in force at its peer, or has reached the log beside an older peer")
		}
		all[0].log.older.Store(false)
		time.Sleep(time.Second)
		if _, ok := all[1].Store().Tables().Get("t", "saved"); !ok {
			t.Error("the item has not reached the log after the upgrade")
		}
	})
}

// Redis may lose its last entries, and Raft loses those that are committed during a restore.
func TestLostDeletionStaysInForceAndReturnsToTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := peers(t, 1)[0]
		if err := p.Store().WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "k", Value: "v"}); err != nil {
			t.Fatal(err)
		}
		item, _ := p.Store().Tables().Get("t", "k")
		if err := p.Store().WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "k", Revision: item.Revision}); err != nil {
			t.Fatal(err)
		}
		p.View(func(s *fsm.State) {
			earlier := fsm.NewState()
			earlier.Apply(s.Index(), s.Now(), fsm.MergeItem(item))
			p.state = earlier
			p.Restored(earlier)
			if _, back := p.Store().Tables().Get("t", "k"); back {
				t.Error("the item is back at the peer")
			}
		})
		synctest.Wait()
		p.View(func(s *fsm.State) {
			if _, back := s.Tables().Get("t", "k"); back {
				t.Error("the item stays in the log")
			}
		})
	})
}
