package shared_test

import (
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/itemfile"
	"srsx/fsm"
	"srsx/lb/shared"
	"srsx/proxy/gate/streamkey"
)

func TestEmptyDiskWaitsForTheWriteBackToAFlushedRedis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		old := newSite(shared.Redis, "redis").newPeer(t)
		id := old.create("cam")

		flushed := old.site.flushed()
		store, err := shared.Open(flushed.config, itemfile.NewDisk(filepath.Join(t.TempDir(), "shared-state")))
		must(t, err)
		t.Cleanup(func() { _ = store.Close() })
		flushed.follow(store)
		store.Attach(flushed)

		time.Sleep(time.Second)
		_, _ = flushed.Propose(t.Context(), fsm.Found{ID: "again"})
		time.AfterFunc(100*time.Millisecond, func() { _, _ = flushed.Propose(t.Context(), store.Tables().MergeCommands(old.Tables())...) })
		must(t, store.Join(t.Context()))

		if _, err := streamkey.NewIssuer(store).Get(id); err != nil {
			t.Errorf("the peer admits clients before it has the keys: %v", err)
		}
	})
}
