package shared_test

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/itemfile"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/shared"
)

const day = 24 * time.Hour

func TestRepeatedChangeFailsUntilItIsSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSite(shared.Memory, "").newPeer(t)
		id := p.create("cam")

		p.disk.isFull.Store(true)
		for range 2 {
			if change, err := p.keys.Revoke(t.Context(), id); !errors.Is(err, errFull) || p.keys.Has(change) {
				t.Errorf("Revoke = %v, confirmed: %t; want the disk's error", err, p.keys.Has(change))
			}
		}
		if p.ForSuccessor().Len() != p.Tables().Len() {
			t.Error("a hot restart would lose the revocation")
		}

		synctest.Wait()
		p.disk.isFull.Store(false)
		time.Sleep(time.Minute)

		saved, _, err := itemfile.Read(p.disk.Path())
		if err != nil || len(saved.MergeCommands(p.Tables())) > 0 {
			t.Errorf("the peer has not saved the revocation by itself: %v", err)
		}
		if n := p.ForSuccessor().Len(); n != 1 {
			t.Errorf("a hot restart passes %d saved items; want only the identity", n)
		}
	})
}

type lostLog struct{ *site }

func (lostLog) Propose(context.Context, ...fsm.Command) ([]fsm.Result, error) {
	return nil, context.DeadlineExceeded
}

func TestRevocationWithoutTheLogSaysThatTheKeyWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSite(shared.Redis, "a").newPeer(t)
		id := p.create("cam")
		p.Attach(lostLog{p.site})

		_, err := p.keys.Revoke(t.Context(), id)
		if !errors.Is(err, lb.ErrUndecided) || !strings.Contains(err.Error(), "still works") || strings.Contains(err.Error(), "placement") {
			t.Errorf("Revoke = %v", err)
		}
	})
}

func TestShortLivedKeysTakeBoundedSpace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSite(shared.Raft, "").newPeer(t)
		permanent := p.create("cam")
		revoked := []string{p.create("cam"), p.createUntil("cam", time.Now().Add(100*day)), p.createUntil("cam", time.Now().Add(day))}
		expired := p.createUntil("once", time.Now().Add(day))
		backup := p.site.backup()
		for _, id := range revoked {
			p.revoke(id)
		}

		sizeAfter := func(days int) [3]int64 {
			for range days {
				p.createUntil("cam", time.Now().Add(time.Hour))
				p.revoke(p.createUntil("cam", time.Now().Add(time.Hour)))
				time.Sleep(day)
			}

			file, err := os.Stat(p.disk.Path())
			must(t, err)

			return [3]int64{int64(p.Tables().Len()), int64(p.site.backup().Tables().Len()), file.Size()}
		}
		if early, late := sizeAfter(10), sizeAfter(30); early != late {
			t.Errorf("rows at the peer, rows in the log and bytes: %v, and a month later %v", early, late)
		}

		if _, locked := p.keys.Lock(stream("once"), false); !locked || p.keys.IsRevoked(expired) || !p.accepts(permanent) {
			t.Error("the removal has opened a stream, revoked a key or lost one")
		}

		must(t, p.restore(backup))
		for i, id := range revoked {
			if p.accepts(id) {
				t.Errorf("an old backup revives key %d", i)
			}
		}
	})
}
