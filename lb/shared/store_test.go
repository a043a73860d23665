package shared_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"srsx/cluster/itemfile"
	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/shared"
	"srsx/proxy/gate/streamkey"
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
				p.revoke(p.createUntil("cam", time.Time{}))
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

func TestNoOldCopyRevivesAKeyWithoutATombstone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(1, 0))
		p := newSite(shared.Redis, "a").newPeer(t)

		var valid, revoked []string
		var backups []*fsm.State
		for round := range 12 {
			for range 10 {
				valid = append(valid, p.create("cam"))
			}
			backups = append(backups, p.site.backup())

			random.Shuffle(len(valid), func(i, j int) { valid[i], valid[j] = valid[j], valid[i] })
			for _, id := range valid[:8] {
				p.revoke(id)
			}
			revoked = append(revoked, valid[:8]...)
			valid = valid[8:]

			time.Sleep(4 * day)
			if round%4 == 3 {
				p = p.moveTo(p.site.flushed())
			}

			backup := backups[random.IntN(len(backups))]
			if n := streamkey.CountAdded(p.Tables(), streamkey.WithoutRevoked(p.Tables(), backup.Tables())); n > 0 {
				t.Errorf("round %d: a restore would add %d keys", round, n)
			}
			must(t, p.restore(backup))
			requireOnly(p, valid, revoked)
		}

		time.Sleep(8 * day)
		if n := p.Tables().Len(); n > 2*len(valid)+10 {
			t.Errorf("%d rows for %d keys", n, len(valid))
		}
	})
}

func requireOnly(p *peer, valid, revoked []string) {
	p.t.Helper()

	listed, _, _ := p.keys.List(streamkey.Query{Count: 1000})
	if len(listed) != len(valid) || len(p.keys.IDsOf(stream("cam"), false, 1000)) != len(valid) {
		p.t.Fatalf("%d keys are listed; want %d", len(listed), len(valid))
	}

	if slices.ContainsFunc(revoked, p.accepts) || slices.ContainsFunc(valid, func(id string) bool { return !p.accepts(id) }) {
		p.t.Fatal("a revoked key works, or a valid one does not")
	}
}

func TestCreationOnAFullDiskNamesItsLockAndKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newSite(shared.Memory, "").newPeer(t)
		p.disk.isFull.Store(true)

		_, _, _, err := p.keys.Create(t.Context(), streamkey.Key{Stream: stream("cam")})
		id := p.keys.IDsOf(stream("cam"), false, 1)[0]
		if !errors.Is(err, errFull) || !strings.Contains(err.Error(), "live/cam now needs a key") || !strings.Contains(err.Error(), id) {
			t.Errorf("Create = %v", err)
		}
	})
}
