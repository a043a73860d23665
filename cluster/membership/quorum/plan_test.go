package quorum_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/membership/quorum"
)

const ourCluster = "c1"

func address(id string) raft.ServerAddress { return raft.ServerAddress(id + ".test:12026") }

// scene builds a situation from one word a server: its id, then V for a voter or
// R for a replica, and what is special: - away for a moment, s away for 15 s, x for two
// minutes, X for four days, n -non-voter, l left, g about to leave, u not steady
// yet. A word that begins with + is a peer that is not in the configuration. The
// first word is the leader.
func scene(words ...string) quorum.Situation {
	s := quorum.Situation{Cluster: ourCluster, Health: make(map[raft.ServerID]quorum.Health)}
	for i, word := range words {
		newcomer := strings.HasPrefix(word, "+")
		word = strings.TrimPrefix(word, "+")
		id := raft.ServerID(word[:1])
		marks := word[1:]
		has := func(mark string) bool { return strings.Contains(marks, mark) }
		if i == 0 {
			s.Self = id
		}
		gone := has("-") || has("s") || has("x") || has("X") || has("l")
		s.Peers = append(s.Peers, quorum.Peer{
			ID: id, Name: "n" + string(id), Address: address(string(id)), Cluster: ourCluster,
			Alive: !gone, Left: has("l"), Leaving: has("g"), NonVoter: has("n"),
		})
		if newcomer {
			continue
		}
		server := raft.Server{ID: id, Address: address(string(id)), Suffrage: raft.Nonvoter}
		if has("V") {
			server.Suffrage = raft.Voter
		}
		s.Config.Servers = append(s.Config.Servers, server)
		st := quorum.Health{Healthy: !gone, Stable: time.Minute}
		switch {
		case has("u"):
			st.Stable = time.Second
		case has("s"):
			st.Absent = 15 * time.Second
		case has("x"):
			st.Absent = 2 * time.Minute
		case has("X"):
			st.Absent = 96 * time.Hour
		}
		s.Health[id] = st
	}
	return s
}

func brief(step *quorum.Step) string {
	if step == nil {
		return "nothing"
	}
	return fmt.Sprintf("%s %s", step.Do, step.ID)
}

func TestNextStep(t *testing.T) {
	for _, c := range []struct {
		name  string
		scene []string
		want  string
	}{
		{"alone", []string{"aV"}, "nothing"},
		{"newcomer becomes a replica", []string{"aV", "+b"}, "add b"},
		{"newcomers in order", []string{"aV", "+c", "+b"}, "add b"},
		{"newcomer about to leave is not let in", []string{"aV", "+bg"}, "nothing"},
		{"two peers keep one voter", []string{"aV", "bR"}, "nothing"},
		{"a third makes three", []string{"aV", "bR", "cR"}, "promote b"},
		{"second of the two", []string{"aV", "bV", "cR"}, "promote c"},
		{"not before it is steady", []string{"aV", "bR", "cRu"}, "nothing"},
		{"not when it was noted not to", []string{"aV", "bR", "cRn"}, "nothing"},
		{"three of five vote", []string{"aV", "bV", "cV", "dR", "eR"}, "nothing"},
		{"five of six", []string{"aV", "bV", "cV", "dR", "eR", "fR"}, "promote d"},
		{"back to three when the sixth has left", []string{"aV", "bV", "cV", "dV", "eV"}, "demote e"},
		{"the leader keeps its vote", []string{"eV", "aV", "bV", "cV", "dV"}, "demote d"},
		{"absent voter loses the vote first", []string{"aV", "bVx", "cV", "dV", "eV"}, "demote b"},
		{"asked not to vote", []string{"aV", "bVn", "cV"}, "demote b"},
		{"asked not to vote, and needed", []string{"aV", "bVn", "cV-"}, "nothing"},
		{"a restart changes nothing", []string{"aV", "bV-", "cV", "dR"}, "nothing"},
		{"lost voter makes room", []string{"aV", "bVx", "cV", "dR"}, "demote b"},
		{"lost voter without a substitute stays", []string{"aV", "bVx", "cV"}, "nothing"},
		{"substitute must be steady", []string{"aV", "bVx", "cV", "dRu"}, "nothing"},
		{"then the substitute votes", []string{"aV", "bRx", "cV", "dR"}, "promote d"},
		{"no step without a majority", []string{"aV", "bV-", "cV-", "dR", "+e"}, "nothing"},
		{"no step by a non-voter", []string{"aR", "bV", "cV", "+e"}, "nothing"},
		{"departed voter is removed", []string{"aV", "bV", "cVl"}, "remove c"},
		{"replica that left is removed", []string{"aV", "bRl"}, "remove b"},
		{"leaving voter is removed", []string{"aV", "bV", "cVg"}, "remove c"},
		{"but not when that costs the majority", []string{"aV", "bV-", "cVg"}, "nothing"},
		{"the leader is not removed", []string{"aVg", "bV", "cV"}, "nothing"},
		{"only voter about to leave gets a successor", []string{"aVg", "bR"}, "promote b"},
		{"non-voter is no successor", []string{"aVg", "bRn"}, "nothing"},
		{"unstable replica is no successor", []string{"aVg", "bRu"}, "nothing"},
		{"leader about to leave is replaced first", []string{"aVg", "bV", "cV", "dR"}, "promote d"},
		{"and is no voter too many then", []string{"aVg", "bV", "cV", "dV"}, "nothing"},
		{"a replica votes so that one may leave", []string{"aV", "bV-", "cVg", "dR"}, "promote d"},
		{"then it may", []string{"aV", "bV-", "cVg", "dV"}, "remove c"},
		{"two voters remain after a leave", []string{"aV", "bV"}, "nothing"},
		{"replica away for days is removed", []string{"aV", "bRX"}, "remove b"},
		{"voter away for days is removed", []string{"aV", "bV", "cVX"}, "remove c"},
		{"but a second voter is not", []string{"aV", "bVX"}, "nothing"},
		{"voter away for days, many vote", []string{"aV", "bV", "cV", "dV", "eVX", "fRu"}, "demote e"},
		{"scaled in from seven", []string{"aV", "bV", "cV", "dVs", "eVs", "fRs", "gRs"}, "demote e"},
		{"and the second absent voter", []string{"aV", "bV", "cV", "dVs", "eRs", "fRs", "gRs"}, "demote d"},
		{"but none that has just gone", []string{"aV", "bV", "cV", "dV-", "eV-", "fR-", "gR-"}, "nothing"},
		{"one of five may take its time", []string{"aV", "bV", "cV", "dV", "eVs", "fRs"}, "nothing"},
		{"but not for ever", []string{"aV", "bV", "cV", "dV", "eVx", "fRx"}, "demote e"},
		{"three keep their votes", []string{"aV", "bV", "cVx", "dRx", "eRx", "fRx"}, "nothing"},
		{"four are one too many", []string{"aV", "bV", "cV", "dV", "eR-", "fR-"}, "demote d"},
		{"four wait for a fifth", []string{"aV", "bV", "cV", "dV", "eRu", "fRu"}, "nothing"},
	} {
		step, _ := quorum.Next(scene(c.scene...))
		if got := brief(step); got != c.want {
			t.Errorf("%s: Next(%v) = %s; want %s", c.name, c.scene, got, c.want)
		}
	}
}

func TestAddressIsUpdatedInPlace(t *testing.T) {
	s := scene("aV", "bV", "cV")
	s.Peers[1].Address = "new.test:12026"
	step, _ := quorum.Next(s)
	if brief(step) != "move b" || step.Address != "new.test:12026" {
		t.Errorf("Next = %+v; want b moved to its new address", step)
	}
}

func TestSwappedAddressesArePossible(t *testing.T) {
	s := scene("aV", "bV", "cV")
	s.Peers[1].Address, s.Peers[2].Address = address("c"), address("b")
	var steps []string
	for range 10 {
		step, _ := quorum.Next(s)
		if step == nil {
			break
		}
		steps = append(steps, brief(step))
		apply(t, &s, *step)
	}
	if len(steps) != 3 || s.Config.Servers[1].Address != address("c") || s.Config.Servers[2].Address != address("b") {
		t.Errorf("after %v: %+v; want b and c swapped in three steps", steps, s.Config.Servers)
	}
}

func TestNewcomerAtTheAddressOfOneThatIsAway(t *testing.T) {
	s := scene("aV", "bV-", "cV", "+d")
	s.Peers[3].Address = address("b")
	step, _ := quorum.Next(s)
	if brief(step) != "move b" || !strings.Contains(string(step.Address), ".invalid:") {
		t.Fatalf("Next = %+v; want b parked", step)
	}
	apply(t, &s, *step)
	step, _ = quorum.Next(s)
	if brief(step) != "add d" {
		t.Fatalf("then Next = %s; want add d", brief(step))
	}
	apply(t, &s, *step)
	s.Peers[1].Alive, s.Peers[1].Address = true, "again.test:12026"
	step, _ = quorum.Next(s)
	if brief(step) != "move b" || step.Address != "again.test:12026" {
		t.Errorf("when b is back Next = %+v; want it at its address", step)
	}
}

func TestUnsuitablePeersAreSkippedWithANote(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*quorum.Situation)
		want   string
	}{
		"same address":    {func(s *quorum.Situation) { s.Peers[1].Address = address("a") }, "is the address of na"},
		"other cluster":   {func(s *quorum.Situation) { s.Peers[1].Cluster = "c2" }, ""},
		"was sent off":    {func(s *quorum.Situation) { s.Peers[1].Left = true }, ""},
		"is not there":    {func(s *quorum.Situation) { s.Peers[1].Alive = false }, ""},
		"leader replicas": {func(s *quorum.Situation) { s.Peers[0].NonVoter = true; s.Peers[1].Alive = false }, "transfer the leadership"},
	} {
		s := scene("aV", "+b")
		c.change(&s)
		step, notes := quorum.Next(s)
		if step != nil {
			t.Errorf("%s: Next = %s; want nothing", name, brief(step))
		}
		noted := fmt.Sprint(notes)
		if (c.want == "") != (len(notes) == 0) || !strings.Contains(noted, c.want) {
			t.Errorf("%s: noted %q; want %q", name, noted, c.want)
		}
	}
	s := scene("aV", "+b")
	s.Peers[1].Cluster = ""
	if step, _ := quorum.Next(s); brief(step) != "add b" {
		t.Errorf("peer without a cluster: Next = %s; want add b", brief(step))
	}
}

func TestMayLeave(t *testing.T) {
	for _, c := range []struct {
		scene []string
		id    raft.ServerID
		want  string // empty: it may
	}{
		{[]string{"aV", "bV", "cV"}, "a", ""},
		{[]string{"aV", "bV", "cV"}, "b", ""},
		{[]string{"aV", "bV", "cV-"}, "b", "nc away"},
		{[]string{"aV", "bV", "cV-", "dR"}, "d", ""},
		{[]string{"aV"}, "a", "only voter"},
		{[]string{"aV", "bR"}, "a", "only voter"},
		{[]string{"aV", "bVx", "cV-"}, "b", ""}, // as good as gone already
	} {
		err := quorum.MayLeave(scene(c.scene...), c.id)
		if (err == nil) != (c.want == "") || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("MayLeave(%v, %s) = %v; want %q", c.scene, c.id, err, c.want)
		}
	}
}

func TestInitialVoters(t *testing.T) {
	for peers, voters := range map[int]int{1: 1, 2: 1, 3: 3, 4: 3, 5: 3, 6: 5, 7: 5} {
		if got := quorum.InitialVoters(peers); got != voters {
			t.Errorf("InitialVoters(%d) = %d; want %d", peers, got, voters)
		}
	}
}

// apply changes the configuration as Raft does.
func apply(t fataler, s *quorum.Situation, step quorum.Step) {
	t.Helper()
	servers := s.Config.Clone().Servers
	at := -1
	for i := range servers {
		if servers[i].ID == step.ID {
			at = i
		}
	}
	switch {
	case step.Do == quorum.Add && at < 0:
		servers = append(servers, raft.Server{ID: step.ID, Address: step.Address, Suffrage: raft.Nonvoter})
	case step.Do == quorum.Move && at >= 0:
		servers[at].Address = step.Address
	case step.Do == quorum.Promote && at >= 0 && servers[at].Suffrage == raft.Nonvoter && servers[at].Address == step.Address:
		servers[at].Suffrage = raft.Voter
	case step.Do == quorum.Demote && at >= 0 && servers[at].Suffrage == raft.Voter:
		servers[at].Suffrage = raft.Nonvoter
	case step.Do == quorum.Remove && at >= 0:
		servers = append(servers[:at], servers[at+1:]...)
	default:
		t.Fatalf("step %+v does not fit %+v", step, s.Config.Servers)
	}
	s.Config.Servers = servers
}

// fataler covers testing.T and rapid.T.
type fataler interface {
	Helper()
	Fatalf(format string, args ...any)
}

// A voter restarted with -non-voter must not block the promotion of its replacement.
func TestReplicaVotesInThePlaceOfANonVoter(t *testing.T) {
	server := func(id string, suffrage raft.ServerSuffrage) raft.Server {
		return raft.Server{ID: raft.ServerID(id), Address: address(id), Suffrage: suffrage}
	}
	peer := func(id string) quorum.Peer {
		return quorum.Peer{ID: raft.ServerID(id), Address: address(id), Alive: true, Cluster: ourCluster}
	}
	away := peer("b")
	demoted := peer("c")
	away.Alive = false
	demoted.NonVoter = true
	s := quorum.Situation{
		Self: "a", Cluster: ourCluster,
		Config: raft.Configuration{Servers: []raft.Server{
			server("a", raft.Voter), server("b", raft.Voter), server("c", raft.Voter), server("d", raft.Nonvoter),
		}},
		Peers: []quorum.Peer{peer("a"), away, demoted, peer("d")},
		Health: map[raft.ServerID]quorum.Health{
			"c": {Healthy: true, Stable: time.Hour}, "d": {Healthy: true, Stable: time.Hour},
		},
	}
	step, _ := quorum.Next(s)
	if step == nil || step.Do != quorum.Promote || step.ID != "d" {
		t.Fatalf("Next = %+v; want d promoted", step)
	}
	s.Config.Servers[3].Suffrage = raft.Voter
	step, _ = quorum.Next(s)
	if step == nil || step.Do != quorum.Demote || step.ID != "c" {
		t.Errorf("Next then = %+v; want c demoted", step)
	}
}
