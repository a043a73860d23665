package gossip

import (
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"uuid"
)

func testRoster() *roster {
	self := sampleMeta()
	self.ID = uuid.New().String()
	self.Name = "self"
	self.Leaving = false
	return newRoster(Member{Meta: self, State: Alive}, slog.New(slog.DiscardHandler))
}

func testPeer(name string, r *roster) Member {
	m := sampleMeta()
	m.ID = uuid.New().String()
	m.Name = name
	m.Cluster = r.self.Cluster
	m.Leaving = false
	m.Epoch = 5
	return Member{Meta: m, Gossip: netip.MustParseAddrPort("127.0.0.1:9")}
}

func (r *roster) state(name string) State {
	all := r.others(anyRecord)
	i := slices.IndexFunc(all, func(m Member) bool { return m.Name == name })
	if i < 0 {
		return ""
	}
	return all[i].State
}

func TestFailedIsRememberedForThreeDaysAndLeftForAnHour(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := testRoster()
		failed := testPeer("failed", r)
		left := testPeer("left", r)
		here := testPeer("here", r)
		for _, m := range []Member{failed, left, here} {
			r.alive(m)
		}
		r.unreachable(failed.ID)
		r.depart(map[string]uint64{left.ID: left.Epoch})
		r.unreachable(left.ID)
		for after, want := range map[time.Duration][3]State{
			0:                          {Failed, Left, Alive},
			leftTTL:                    {Failed, Left, Alive},
			leftTTL + time.Second:      {Failed, "", Alive},
			failedTTL:                  {Failed, "", Alive},
			failedTTL + time.Second:    {"", "", Alive},
			10 * failedTTL:             {"", "", Alive},
			failedTTL - 10*time.Second: {Failed, "", Alive},
		} {
			again := testRoster()
			again.known = cloned(r.known)
			again.departed = maps.Clone(r.departed)
			again.prune(time.Now().Add(after))
			if got := [3]State{again.state("failed"), again.state("left"), again.state("here")}; got != want {
				t.Errorf("after %s: %v; want %v", after, got, want)
			}
		}
		// The tombstone outlives the record and still overrides stale gossip.
		r.prune(time.Now().Add(2 * leftTTL))
		r.alive(left)
		if got := r.state("left"); got != Left {
			t.Errorf("stale gossip about a departed peer makes it %s; want left", got)
		}
	})
}

func cloned(known map[string]*record) map[string]*record {
	c := make(map[string]*record)
	for id, k := range known {
		copied := *k
		c[id] = &copied
	}
	return c
}

func TestNameIsReservedUntilPeerLeaves(t *testing.T) {
	r := testRoster()
	holder := testPeer("media", r)
	rival := testPeer("media", r)
	r.alive(holder)
	for _, c := range []struct {
		what    string
		do      func()
		refused bool
	}{
		{"alive", func() {}, true},
		{"failed", func() { r.unreachable(holder.ID) }, true},
		{"left", func() { r.depart(map[string]uint64{holder.ID: holder.Epoch}) }, false},
	} {
		c.do()
		if err := r.admit(rival); (err != nil) != c.refused {
			t.Errorf("rival of one that is %s: admit = %v; want refused: %t", c.what, err, c.refused)
		}
	}
	own := testPeer("self", r)
	if err := r.admit(own); err == nil {
		t.Error("a rival for the own name is admitted")
	}
}

// The peer gossiped Leaving, but its departure message was lost.
func TestLeavingPeerThatFailsHasLeft(t *testing.T) {
	r := testRoster()
	m := testPeer("p", r)
	m.Leaving = true
	r.alive(m)
	r.unreachable(m.ID)
	if got := r.state("p"); got != Left {
		t.Errorf("state = %s; want left", got)
	}
}

func TestChangesAreCoalesced(t *testing.T) {
	r := testRoster()
	r.alive(testPeer("a", r))
	r.alive(testPeer("b", r)) // must not block without a reader
	if got := len(r.changed); got != 1 {
		t.Errorf("%d signals are pending; want 1", got)
	}
}

func TestMemberlistLogsOnlyWrongSettings(t *testing.T) {
	var out strings.Builder
	log := memberlistLogger(slog.New(slog.NewTextHandler(&out, nil)))
	for range 1000 {
		log.Print("[ERR] memberlist: Decrypt packet failed from=10.0.0.1:7")
		log.Print(`[ERR] memberlist: discarding stream with unacceptable label "other": from=10.0.0.2:7`)
		log.Print(`[ERR] memberlist: discarding stream with unacceptable label "": from=10.0.0.3:7`)
		log.Print("[WARN] memberlist: Got ping for unexpected node")
	}
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(lines) != 2 || !strings.Contains(lines[0], "-encrypt") || !strings.Contains(lines[1], "-cluster-name") {
		t.Errorf("log = %q; want one line for each setting", lines)
	}
}

func TestRefusalsAreBounded(t *testing.T) {
	r := testRoster()
	for range 10 * maxRefusals {
		m := testPeer("x", r)
		m.Cluster = uuid.New().String()
		if err := r.admit(m); err == nil {
			t.Fatal("a peer of another cluster is admitted")
		}
	}
	if got := r.refusals.Len(); got > maxRefusals {
		t.Errorf("%d refusals are stored; want at most %d", got, maxRefusals)
	}
}
