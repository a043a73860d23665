package shared_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"srsx/lb"
	"srsx/lb/shared"
)

func TestPeerOfAnotherFleetIsSetAside(t *testing.T) {
	for name, c := range map[string]struct {
		backend           shared.Backend
		from, to          string
		isBlank, isLegacy bool
	}{
		"another Redis":                     {backend: shared.Redis, from: "a", to: "b"},
		"a fleet with rules only in files":  {backend: shared.Redis, from: "a", to: "b", isBlank: true},
		"moved and upgraded at once":        {backend: shared.Redis, from: "a", to: "b", isLegacy: true},
		"a cluster of the same name":        {backend: shared.Raft},
		"a cluster with rules only in file": {backend: shared.Raft, isBlank: true},
	} {
		inBubble(t, name, func(t *testing.T) {
			t.Helper()
			spare := newSite(c.backend, c.from).newPeer(t)
			foreign := spare.create("test")
			if c.isLegacy {
				spare.downgrade()
			}
			production := newSite(c.backend, c.to).newPeer(t)
			if !c.isBlank {
				production.create("news")
			}

			for range 2 { // a restart changes nothing
				spare = spare.moveTo(production.site)
				must(t, spare.joined)
				if spare.accepts(foreign) || production.accepts(foreign) || spare.Tables().Len() != production.Tables().Len() {
					t.Error("the fleets are mixed")
				}
				if _, lost := spare.SetAside(); lost != "the lock to play live/test" {
					t.Errorf("lost: %q; want the lock", lost)
				}
			}
		})
	}
}

func TestFleetOutlivesItsLog(t *testing.T) {
	for name, next := range map[string]func(stale, current *peer) *site{
		"flushed": func(stale, _ *peer) *site { return stale.site.flushed() },
		"flushed, and an empty peer writes first": func(stale, _ *peer) *site {
			fresh := stale.site.flushed().newPeer(stale.t)
			fresh.create("other")

			return fresh.site
		},
		"flushed and upgraded": func(stale, current *peer) *site {
			stale.downgrade()
			current.downgrade()

			return stale.site.flushed()
		},
		"another address": func(_, _ *peer) *site { return newSite(shared.Redis, "b") },
		"another backend": func(_, _ *peer) *site { return newSite(shared.Raft, "") },
	} {
		inBubble(t, name, func(t *testing.T) {
			t.Helper()
			stale := newSite(shared.Redis, "a").newPeer(t)
			current := stale.site.newPeer(t)
			revoked := current.create("cam")
			stale.stop()
			current.revoke(revoked)
			kept := current.create("cam")

			log := next(stale, current)
			for _, p := range []*peer{stale.moveTo(log), current.moveTo(log), log.newPeer(t)} {
				if p.joined != nil || p.accepts(revoked) || !p.accepts(kept) {
					t.Errorf("joined: %v; accepts the revoked key: %t, the other: %t", p.joined, p.accepts(revoked), p.accepts(kept))
				}
			}
		})
	}
}

func TestPeerStopsIfAnotherFleetHasTakenItsRedis(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spare := newSite(shared.Redis, "staging").newPeer(t)
		spare.create("test")
		production := newSite(shared.Redis, "production").newPeer(t)
		own := production.create("news")

		taken := spare.moveTo(production.site.flushed()).site
		production = production.moveTo(taken)
		if production.joined == nil || !strings.Contains(production.joined.Error(), "another fleet") {
			t.Fatalf("Join = %v; want a refusal", production.joined)
		}

		if !production.moveTo(taken.flushed()).accepts(own) {
			t.Error("the refusal has cost the peer its keys")
		}
	})
}

func TestRunningPeerTakesNothingFromAFleetThatHasFilledItsRedis(t *testing.T) {
	for _, kind := range []string{"stranger", "clone"} {
		inBubble(t, kind, func(t *testing.T) {
			t.Helper()
			production := newSite(shared.Redis, "production").newPeer(t)
			own := production.create("news")
			spare := newSite(shared.Redis, "staging").newPeer(t)
			if kind == "clone" {
				must(t, spare.restore(production.site.backup()))
			}
			foreign := spare.create("news")

			spare = spare.moveTo(production.site.flushed())
			spare.site.follow(production.Store)
			spare.merge(production.Tables()) // as the log's own recovery does
			later := spare.create("news")

			if production.accepts(foreign) || production.accepts(later) || !production.accepts(own) {
				t.Error("the fleets are mixed")
			}
			if _, err := production.keys.Revoke(t.Context(), own); !errors.Is(err, shared.ErrTaken) {
				t.Errorf("Revoke = %v; want ErrTaken", err)
			}
			if production.moveTo(spare.site).joined == nil {
				t.Error("a restart mixes the fleets")
			}
		})
	}
}

func TestCloneIsAnotherFleet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		production := newSite(shared.Redis, "production").newPeer(t)
		common := production.create("news")
		staging := newSite(shared.Redis, "staging").newPeer(t)
		for range 2 {
			must(t, staging.restore(production.site.backup()))
		}

		test := staging.create("news")
		production.revoke(common)
		if err := production.restore(staging.site.backup()); !errors.Is(err, shared.ErrForeign) {
			t.Errorf("restore = %v; want ErrForeign", err)
		}

		must(t, staging.restore(production.site.backup())) // as a nightly script does
		if staging.accepts(common) || !staging.accepts(test) {
			t.Error("the requested merge lacks the revocation, or has lost a key")
		}

		staging.moveTo(production.site)
		if production.accepts(test) {
			t.Error("a peer of the clone has brought its key")
		}
	})
}

func TestBackupOfAnOlderReleaseIsKnownByItsContent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := newSite(shared.Memory, "").newPeer(t)
		other := newSite(shared.Memory, "").newPeer(t)
		other.create("cam")
		id := own.create("cam")
		backup := own.site.backup()
		backup.SetTables(withoutIdentity(backup.Tables()))
		own.revoke(id)

		if err := own.restore(backup); err != nil || own.accepts(id) {
			t.Errorf("at its own fleet: %v; revives the key: %t", err, own.accepts(id))
		}
		if err := other.restore(backup); !errors.Is(err, shared.ErrForeign) {
			t.Errorf("at another fleet: %v; want ErrForeign", err)
		}
	})
}

func TestForeignItemsOpenNoLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		own := newSite(shared.Memory, "").newPeer(t)
		own.create("cam")
		other := newSite(shared.Memory, "").newPeer(t)
		other.revoke(other.create("cam"))
		_, err := other.keys.Open(t.Context(), stream("cam"), false)
		must(t, err)

		inheriting := stream("cam")
		inheriting.VHost = "a.example"
		must(t, own.keys.NoteVHosts(t.Context(), nil))
		must(t, other.WriteItems(t.Context(), lb.ItemWrite{Table: "key-vhost", Key: "play a.example/live/cam", Value: "open"}))

		own.merge(own.ForeignItems(other.Tables()))
		if _, locked := own.keys.Lock(inheriting, false); !locked {
			t.Error("the stream is open in another vhost")
		}
		if _, locked := own.keys.Lock(stream("cam"), false); !locked {
			t.Error("the stream is open")
		}
	})
}
