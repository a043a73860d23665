package replicated_test

import (
	"testing"
	"testing/synctest"

	"srsx/fsm"
	"srsx/lb"
)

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
