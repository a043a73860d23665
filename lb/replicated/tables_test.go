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
		if err := all[0].WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "new", Value: "v"}); !errors.Is(err, lb.ErrOlderPeers) {
			t.Errorf("WriteItems = %v; want ErrOlderPeers", err)
		}
		saved := fsm.NewTables()
		saved.Merge(fsm.Item{Table: "t", Key: "saved", Value: "v", Revision: 1})
		all[0].AddItems(saved)
		time.Sleep(time.Minute)
		if all[0].Tables().Len() != 1 || all[1].Tables().Len() != 0 {
			t.Error("a saved item is not in force at its peer, or has reached the log beside an older peer")
		}
		all[0].log.older.Store(false)
		time.Sleep(time.Second)
		if _, ok := all[1].Tables().Get("t", "saved"); !ok {
			t.Error("the item has not reached the log after the upgrade")
		}
	})
}

// Redis may lose its last entries, and Raft loses those that are committed during a restore.
func TestLostDeletionStaysInForceAndReturnsToTheLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := peers(t, 1)[0]
		if err := p.WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "k", Value: "v"}); err != nil {
			t.Fatal(err)
		}
		item, _ := p.Tables().Get("t", "k")
		if err := p.WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "k", Revision: item.Revision}); err != nil {
			t.Fatal(err)
		}
		p.View(func(s *fsm.State) {
			earlier := fsm.NewState()
			earlier.Apply(s.Index(), s.Now(), fsm.MergeItem(item))
			p.state = earlier
			p.Restored(earlier)
			if _, back := p.Tables().Get("t", "k"); back {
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

type flakyDisk struct {
	err   error
	saved []fsm.Item
}

func (d *flakyDisk) Save(changed []fsm.Item, _ fsm.Tables) error {
	if d.err == nil {
		d.saved = append(d.saved, changed...)
	}
	return d.err
}

func TestFailedSaveIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := peers(t, 1)[0]
		disk := &flakyDisk{err: errors.New("disk full")}
		p.KeepItemsOn(disk, fsm.NewTables())
		if err := p.WriteItems(t.Context(), lb.ItemWrite{Table: "t", Key: "k", Value: "v"}); err != nil {
			t.Fatal(err)
		}
		synctest.Wait()
		disk.err = nil
		p.WatchTable("t") // takes the items' lock, so the race detector sees the order
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(disk.saved) != 1 {
			t.Errorf("saved %v; want the item once", disk.saved)
		}
	})
}
