package simulation

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
)

// The limits of a channel's control. A viewer's pause adds the time until a key frame.
const (
	takeoverLimit = 2500 * time.Millisecond // from the election of a leader
	healLimit     = 3 * time.Second         // from the election of a leader
)

// studio is a cluster that runs channels through one fault after the other.
type studio struct {
	t       *testing.T
	random  seededRand
	net     *network
	group   *group
	disks   map[string]disk
	peers   map[string]*channelPeer // that run
	origin  channelOrigin
	runners sync.Map // of *runner
	pin     channel.Input

	servesAlone bool
	removed     atomic.Value // the id of a peer that is no member any more
}

func channelNamed(name string) lb.Stream {
	return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}
}

// The last channel runs on demand, and the one before it is only in the files of the peers a and b.
var channelNames = []lb.Stream{
	channelNamed("one"), channelNamed("two"), channelNamed("three"), channelNamed("four"), channelNamed("local"), channelNamed("wanted"),
}

func (*studio) definitionsAt(id string) (definitions []control.Definition) {
	inputs := []channel.Input{{Stream: channelNamed("main")}, {Stream: channelNamed("backup")}}
	for _, name := range channelNames {
		if name.Name != "local" || id <= "b" {
			definitions = append(definitions, control.Definition{Name: name, Inputs: inputs, OnDemand: name.Name == "wanted"})
		}
	}
	return definitions
}

// TestChannels plays a tenth as many seeds as TestSeeds.
func TestChannels(t *testing.T) {
	for _, n := range chosenSeeds(max(*seeds/10, 1)) {
		t.Run(fmt.Sprint("seed ", n), func(t *testing.T) {
			inBubble(t, func(t *testing.T) { playChannels(t, seededRand(n)) })
		})
	}
}

func TestChannelsNeverRunTwiceAmongPeersThatServeAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &studio{t: t, random: 1, servesAlone: true}
		r := s.random.forActor("studio")
		defer s.open(r)()

		s.watchOnDemand(r)
		lonely := s.settle()[channelNamed("two")][0].peer.id
		s.net.partition(s.group.ids, []string{lonely}, 3)
		time.Sleep(20 * time.Second)
		if runners := s.active(s.group.ids)[channelNamed("two")]; len(runners) != 1 {
			t.Fatalf("the channel has %d runners", len(runners))
		}

		s.kill(lonely)
		s.removed.Store(lonely)
		time.Sleep(takeoverLimit)
		if runners := s.active(s.others(lonely))[channelNamed("two")]; len(runners) != 1 {
			t.Fatalf("after force-leave, the channel has %d runners", len(runners))
		}
	})
}

// open draws and starts the peers.
func (s *studio) open(r *rand.Rand) (closeAll func()) {
	random := s.random
	s.net = newNetwork(random)
	s.disks = make(map[string]disk)
	s.peers = make(map[string]*channelPeer)
	s.origin = channelOrigin{dropsFirst: random%2 == 0, publishers: make(map[lb.Stream]*channelSink), changes: make(map[lb.Stream]int)}
	s.group = &group{net: s.net, random: random, members: make(map[string]*member)}
	for i := range 3 + 2*r.IntN(2) {
		id := string(rune('a' + i))
		s.group.ids = append(s.group.ids, id)
		s.disks[id] = newDisk()
	}
	s.startAll()
	ctx, stop := context.WithCancel(s.t.Context())
	go s.group.runElections(ctx)

	return func() {
		stop()
		for id := range s.peers {
			s.kill(id)
		}
		time.Sleep(time.Minute) // for the calls on their way
	}
}

func playChannels(t *testing.T, random seededRand) {
	t.Helper()
	r := random.forActor("studio")
	s := &studio{t: t, random: random}
	defer s.open(r)()

	s.watchOnDemand(r)
	faults := []func(*rand.Rand){
		s.killOne, s.stopOne, s.stopInAHurry, s.vanishInAHandOver, s.cutOff, s.loseMajority, s.loseSuccessor, s.degrade, s.changeLeader,
	}
	for _, i := range r.Perm(len(faults)) {
		s.switchInput(r)
		faults[i](r)
		s.net.heal()
		hasKilled := len(s.peers) < len(s.group.ids)
		s.startAll()
		s.within(healLimit, "after the repair", func() string { return s.problem(s.group.ids) })
		time.Sleep(between(r, time.Second, 4*time.Second))
		if hasKilled {
			time.Sleep(time.Minute) // a further death within that time would pause channels
		}
	}
	s.crashPeers()
	s.checkSpread()
	s.leaveOnDemand()
}

func (s *studio) startAll() {
	for _, id := range s.group.ids {
		if s.peers[id] == nil {
			s.start(id)
			s.peers[id].hasViewer.Store(s.origin.changesOf(channelNamed("wanted")) > 0)
		}
	}
}

func (o *channelOrigin) changesOf(stream lb.Stream) int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.changes[stream]
}

func (s *studio) anyID(r *rand.Rand) string { return s.group.ids[r.IntN(len(s.group.ids))] }

func (s *studio) others(ids ...string) []string {
	return slices.DeleteFunc(slices.Clone(s.group.ids), func(id string) bool { return slices.Contains(ids, id) })
}

// active returns the runners at some peers that are not in standby, by channel.
func (s *studio) active(at []string) map[lb.Stream][]*runner {
	found := make(map[lb.Stream][]*runner)
	for key := range s.runners.Range {
		r := key.(*runner) //nolint:errcheck // the map holds nothing else
		if r.mark.Load() != nil && slices.Contains(at, r.peer.id) {
			found[r.name] = append(found[r.name], r)
		}
	}
	return found
}

// problem says why some peers do not run each channel once and with its pin, or returns "". If they are
// all that run, the origin must have that runner.
func (s *studio) problem(at []string) string {
	active := s.active(at)
	for _, name := range channelNames {
		runners := active[name]
		switch {
		case name.Name == "local" && !slices.Contains(at, "a") && !slices.Contains(at, "b"):
		case len(runners) != 1:
			return fmt.Sprintf("%s has %d runners at %v", name.Name, len(runners), at)
		case name.Name == "local" && runners[0].peer.id > "b":
			return "local runs at a peer whose file lacks it"
		case name.Name == "one" && runners[0].spec.Load().Pin != s.pin:
			return "one has lost its pin"
		case len(at) == len(s.peers) && !runners[0].isPublished():
			return name.Name + " is not published"
		}
	}
	return ""
}

// within fails unless a problem ends in time. Time without a leader does not count.
func (s *studio) within(limit time.Duration, when string, problem func() string) {
	s.t.Helper()
	const poll, patience = 50 * time.Millisecond, time.Minute
	leader := ""
	began := time.Now()
	for since := began; problem() != ""; time.Sleep(poll) {
		if now := s.leader(); now != leader || now == "" {
			leader = now
			since = time.Now()
		}
		if time.Since(since) > limit || time.Since(began) > patience {
			s.t.Fatalf("%s: after %s, %s", when, time.Since(began), problem())
		}
	}
}

// leader returns the leader that a majority follows, or "".
func (s *studio) leader() string {
	followers := make(map[string]int)
	for _, p := range s.peers {
		followers[p.node.Status().Leader]++
	}
	for id, p := range s.peers {
		if followers[id] > len(s.group.ids)/2 && p.backend().Leads() {
			return id
		}
	}
	return ""
}

// settle waits until no move for balance is under way, and returns the runners.
func (s *studio) settle() map[lb.Stream][]*runner {
	s.t.Helper()
	s.within(handOverLimit, "before a fault", func() string {
		if s.countRunners() > len(channelNames) {
			return "a hand-over goes on"
		}
		return s.problem(s.group.ids)
	})
	return s.active(s.group.ids)
}

func (s *studio) countRunners() (count int) {
	for range s.runners.Range {
		count++
	}
	return count
}

const handOverLimit = 15 * time.Second

func (s *studio) watchOnDemand(r *rand.Rand) {
	wanted := channelNamed("wanted")
	time.Sleep(5 * time.Second)
	if s.origin.changesOf(wanted) > 0 {
		s.t.Fatal("a channel on demand has run without a viewer")
	}
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	s.peers[s.anyID(r)].controller.Start(ctx, wanted)
	if s.origin.publisherOf(wanted) == nil {
		s.t.Fatal("the first viewer finds no stream")
	}
	for _, p := range s.peers {
		p.hasViewer.Store(true)
	}
}

func (s *studio) leaveOnDemand() {
	for _, p := range s.peers {
		p.hasViewer.Store(false)
	}
	time.Sleep(7 * time.Second)
	if s.origin.publisherOf(channelNamed("wanted")) != nil {
		s.t.Fatal("a channel on demand goes on without viewers")
	}
}

func (s *studio) switchInput(r *rand.Rand) {
	s.settle()
	choices := map[string]channel.Input{"auto": {}, "1": {Stream: channelNamed("main")}, "live/backup": {Stream: channelNamed("backup")}}
	text := slices.Sorted(maps.Keys(choices))[r.IntN(len(choices))]
	_, err := s.peers[s.anyID(r)].controller.Switch(context.Background(), channelNamed("one"), text)
	if err != nil {
		s.t.Fatalf("switch to %s: %v", text, err)
	}
	s.pin = choices[text]
}

func (s *studio) killOne(r *rand.Rand) {
	s.settle()
	id := s.anyID(r)
	s.kill(id)
	s.within(takeoverLimit, "after kill -9 of "+id, func() string { return s.problem(s.others(id)) })
}

// stopOne requires that each channel continues where the stopping peer has ended it.
func (s *studio) stopOne(r *rand.Rand) {
	before := s.settle()
	id := s.anyID(r)
	s.peers[id].controller.Leave(context.Background())
	s.kill(id)
	for name, runners := range before {
		if runners[0].peer.id != id {
			continue
		}
		after := s.active(s.others(id))[name]
		if len(after) != 1 || string(*after[0].mark.Load()) != id {
			s.t.Fatalf("%s has stopped without handing over %s", id, name.Name)
		}
	}
}

// stopInAHurry ends a peer's grace while a channel waits for its key frame. The successor must get the mark.
func (s *studio) stopInAHurry(r *rand.Rand) {
	before := s.settle()
	name := slices.MinFunc(slices.Collect(maps.Keys(before)), lb.Stream.Compare)
	old := before[name][0]
	grace, end := context.WithCancel(context.Background())
	defer end()
	old.onRelease.Store(&end)
	old.peer.controller.Leave(grace)
	s.kill(old.peer.id)
	time.Sleep(between(r, time.Second, 2*time.Second))
	after := s.active(s.others(old.peer.id))[name]
	if len(after) != 1 || string(*after[0].mark.Load()) != old.peer.id {
		s.t.Fatalf("%s has stopped without handing over %s", old.peer.id, name.Name)
	}
}

// vanishInAHandOver takes a stopping peer off the network while a successor waits for its key frame.
func (s *studio) vanishInAHandOver(*rand.Rand) {
	before := s.settle()
	old := before[slices.MinFunc(slices.Collect(maps.Keys(before)), lb.Stream.Compare)][0]
	id := old.peer.id
	asked, notify := context.WithCancel(context.Background())
	defer notify()
	old.onRelease.Store(&notify)
	grace, end := context.WithCancel(context.Background())
	var leaving sync.WaitGroup
	leaving.Go(func() { old.peer.controller.Leave(grace) })
	<-asked.Done()
	s.net.partition(s.group.ids, []string{id}, 3)
	defer func() {
		end()
		leaving.Wait()
		s.kill(id)
	}()
	s.within(takeoverLimit, "after the loss of "+id+" in a hand-over", func() string { return s.problem(s.others(id)) })
}

// cutOff requires that a minority goes on, that the majority takes over, and that the origin changes the
// publisher of a channel once at most. More would give viewers a mixture of two runners.
func (s *studio) cutOff(r *rand.Rand) {
	before := s.settle()
	minority := []string{s.anyID(r)}
	changes := make(map[lb.Stream]int)
	for _, name := range channelNames {
		changes[name] = s.origin.changesOf(name)
	}
	s.net.partition(s.group.ids, minority, 3)
	s.within(takeoverLimit, fmt.Sprint("after cutting off ", minority), func() string { return s.problem(s.others(minority...)) })
	time.Sleep(between(r, 0, 7*time.Second))
	s.requireRunning(before, minority)
	s.net.heal()
	s.within(healLimit, "after the partition", func() string { return s.problem(s.group.ids) })
	for name, runners := range before {
		count := s.origin.changesOf(name) - changes[name]
		if slices.Contains(minority, runners[0].peer.id) && count > 1 {
			s.t.Fatalf("the publisher of %s has changed %d times", name.Name, count)
		}
	}
}

func (s *studio) requireRunning(before map[lb.Stream][]*runner, at []string) {
	s.t.Helper()
	now := s.active(at)
	for name, runners := range before {
		if slices.Contains(at, runners[0].peer.id) && !slices.Equal(now[name], runners) {
			s.t.Fatalf("%s has stopped at %s, which has no majority", name.Name, runners[0].peer.id)
		}
	}
}

func (s *studio) loseMajority(r *rand.Rand) {
	before := s.settle()
	survivor := s.anyID(r)
	s.peers[survivor].hasViewer.Store(false) // the viewers may be at peers that are only cut off
	for _, id := range s.others(survivor) {
		s.kill(id)
	}
	time.Sleep(15 * time.Second)
	s.requireRunning(before, []string{survivor})
	s.peers[survivor].hasViewer.Store(true)
}

// loseSuccessor kills all other peers while one of them prepares to take a channel over.
func (s *studio) loseSuccessor(*rand.Rand) {
	before := s.settle()
	old := before[slices.MinFunc(slices.Collect(maps.Keys(before)), lb.Stream.Compare)][0].peer
	grace, end := context.WithCancel(context.Background())
	undo := make(chan func(), 1)
	go func() { undo <- old.controller.Leave(grace) }()
	defer func() {
		end()
		(<-undo)()
	}()
	s.within(takeoverLimit, "after the stop of "+old.id, func() string {
		if s.countRunners() == len(channelNames) {
			return "no successor has started"
		}
		return ""
	})
	time.Sleep(100 * time.Millisecond) // the old peer learns of it
	for _, id := range s.others(old.id) {
		s.kill(id)
	}
	time.Sleep(15 * time.Second)
	s.requireRunning(before, []string{old.id})
}

// degrade may cause any number of takeovers. The cluster only has to recover.
func (s *studio) degrade(r *rand.Rand) {
	s.net.degrade(r.IntN(30), between(r, usualDelay, 300*time.Millisecond))
	s.net.partition(s.group.ids, []string{s.anyID(r)}, 1+r.IntN(2))
	time.Sleep(between(r, 0, 10*time.Second))
	s.net.heal()
	s.settle()
}

func (s *studio) changeLeader(*rand.Rand) {
	before := s.settle()
	s.group.depose()
	time.Sleep(5 * time.Second)
	for name, runners := range s.settle() {
		if runners[0] != before[name][0] && len(*runners[0].mark.Load()) == 0 {
			s.t.Fatalf("an election has interrupted %s", name.Name)
		}
	}
}

// crashPeers lets a channel kill two peers in turn. It must not reach a third, also after both have restarted.
func (s *studio) crashPeers() {
	name := channelNamed("one")
	for range 2 {
		s.within(handOverLimit, "before a crash", func() string { return s.problem(slices.Collect(maps.Keys(s.peers))) })
		s.kill(s.active(s.group.ids)[name][0].peer.id)
	}

	requirePause := func(d time.Duration) {
		for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(50 * time.Millisecond) {
			if runners := s.active(slices.Collect(maps.Keys(s.peers)))[name]; len(runners) > 0 {
				s.t.Fatalf("after two deaths, the channel runs at %s", runners[0].peer.id)
			}
		}
	}
	requirePause(5 * time.Second)
	s.startAll()
	requirePause(4 * time.Second)

	const cause = "died in turn"
	operator := s.peers["a"].controller
	s.within(takeoverLimit, "in the pause", func() string {
		described, err := operator.Describe(context.Background(), name)
		if err != nil || !strings.Contains(described[0].Reason, cause) {
			return fmt.Sprint("the channel is ", described, err)
		}
		return ""
	})

	_, err := operator.Switch(context.Background(), name, "auto")
	s.pin = channel.Input{}
	if err != nil {
		s.t.Fatal(err)
	}
	s.within(time.Second, "after the release", func() string {
		if len(s.active(s.group.ids)[name]) == 0 {
			return "the channel is still paused"
		}
		return ""
	})
}

func (s *studio) checkSpread() {
	time.Sleep(time.Minute + 25*time.Second) // for a minute after a death, channels stay where they are
	loads := make(map[string]int)
	for _, runners := range s.settle() {
		loads[runners[0].peer.id]++
	}
	const fairShare = 2 // of six channels, at three peers or five
	if slices.Max(slices.Collect(maps.Values(loads))) > fairShare || len(loads) < len(s.group.ids) {
		s.t.Fatalf("channels by peer: %v", loads)
	}
}
