package simulation

import (
	"flag"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var (
	days      = flag.Uint64("days", 40*effort, "how many seeds TestLaws plays")
	only      = flag.String("operation", "", "TestLaws draws only operations with this in their name")
	onlyHosts = flag.Bool("hosts", false, "TestLaws draws whole hosts on each day, and not on each fifth")
	pair      = flag.String("pair", "", "TestLaws runs only two operations at once: A+B, each a part of a name")
)

// TestLaws checks the five laws of architecture.md, and that viewers end up where their encoder is.
func TestLaws(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // see play

	if *seed != 0 {
		replayDay(t)
		return
	}

	var all []uint64
	for day := *first; day < *first+*days; day++ {
		if day%5 == 0 || *onlyHosts {
			all = append(all, hostDays+day)
		} else {
			all = append(all, day)
		}
	}

	for _, day := range all {
		if s := playDay(t, day, furtherOperations()...); len(s.violations) > 0 {
			t.Errorf("%s\nAgain: go test ./test/simulation -run TestLaws -v -operation=%q -seed %d", s.violations[0], *only, day)
			t.Log(strings.Join(s.trace, "\n")) // the order of goroutines may differ in a replay
		}
	}
}

func furtherOperations() []operation { return append(uselessOperations(), laterOperations()...) }

// These seeds have an origin that returns first, with its stalled connections or with a new id.
func TestFirstOriginToReturnStaysWithinItsLimit(t *testing.T) { repeatDays(t, nil, 3, 9928, 8558) }

// In this seed, the leader gets no reports from a peer that still checks the origins.
func TestRoomIsKeptForTheChecksOfEveryPeer(t *testing.T) { repeatDays(t, uselessOperations(), 1, 84) }

// In this seed, all origins stall while one only sends heartbeats. The order of goroutines varies.
func TestHeartbeatsDoNotMakeAWedgedOriginTheLastOne(t *testing.T) {
	repeatDays(t, furtherOperations(), 8, 2823)
}

// In 2360, encoders are back at a restarted origin before its heartbeat, and it then hangs. In 1679 and 2601, a crowd
// comes while a new leader cannot hear the old one. In 7471, viewers reach an origin's new id before its encoders.
// In 7074, peers reclaim streams that the leader has just refused. In 3424, an origin is checked under two ids.
func TestUnseenClientsCountTowardsTheLimit(t *testing.T) {
	repeatDays(t, furtherOperations(), 3, 2360, 1679, 2601, 7471, 7074, 3424)
}

// In 5546, a rebalance has two moves to an origin with room for both encoders, but only for one of their viewers.
// In 5643, a peer cannot reach most origins, and moves all their streams at once.
func TestMovesKeepRoomForClientsOnTheirWay(t *testing.T) { repeatDays(t, nil, 12, 5546, 5643) }

// In this seed, an origin restarts under all streams, and fails under two of them 8 s later.
func TestCrashCountsOnlyAgainstStreamsOfThatProcess(t *testing.T) { repeatDays(t, nil, 20, 4399) }

// In this seed, the only origin that is left fills up with streams that are wrongly suspected.
func TestFullOriginIsRelievedOfSuspects(t *testing.T) { repeatDays(t, furtherOperations(), 3, 4335) }

// In this seed, an origin that only sends heartbeats goes down together with others.
func TestOriginThatFailedWithOthersNeedsAProbe(t *testing.T) {
	repeatDays(t, furtherOperations(), 3, 3338)
}

// In this seed, a refused encoder asks each peer in turn.
func TestPeersTellEachOtherOfRefusals(t *testing.T) { repeatDays(t, furtherOperations(), 3, 4809) }

// In this seed, streams come to a restarted origin before its heartbeat.
func TestOneCrashCountsOnce(t *testing.T) { repeatDays(t, furtherOperations(), 3, 4870) }

// In 6263, the verdict on an old id takes a whole probe. In the others, all origins hang, and one verdict is late.
func TestSlowVerdictsKeepTheLimit(t *testing.T) {
	repeatDays(t, furtherOperations(), 3, 6263, 6978, 8864)
}

// repeatDays plays each seed several times, because the order of goroutines varies. The further operations change what a seed draws.
func repeatDays(t *testing.T, further []operation, times int, seeds ...uint64) {
	t.Helper()
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1)) // see play

	for _, day := range slices.Repeat(seeds, times) {
		if s := playDay(t, day, further...); len(s.violations) > 0 {
			t.Errorf("seed %d: %s", day, s.violations[0])
			t.Log(strings.Join(s.trace, "\n"))
		}
	}
}

func playDay(t *testing.T, seed uint64, further ...operation) (s *site) {
	t.Helper()

	if seed >= hostDays {
		return playHostDay(t, seed)
	}

	synctest.Test(t, func(*testing.T) {
		s = newSite(seed)
		s.operations = append(operations(), further...)
		s.play()
	})

	return s
}

func replayDay(t *testing.T) {
	t.Helper()

	s := playDay(t, *seed, furtherOperations()...)
	for run := 1; run < replays && len(s.violations) == 0; run++ {
		s = playDay(t, *seed, furtherOperations()...)
	}

	t.Logf("%d peers, limit %d\n%s", len(s.peers), s.limit, strings.Join(s.trace, "\n"))
	if len(s.violations) > 0 {
		t.Error(s.violations[0])
	}
}

// operate carries out one operation, which must keep its own promise. Half of the days go on with two
// operations at once. Those may cut clients, but must keep the limits and leave no harm behind.
func (s *site) operate(r *rand.Rand) {
	if s.front.Load() != nil {
		s.operateHosts(r)
		return
	}

	all := s.named(*only)
	alone := all[r.IntN(len(all))]

	time.Sleep(between(r, 2*time.Second, 4*time.Second))
	s.resetUsers()

	if first, second, isSet := strings.Cut(*pair, "+"); isSet {
		s.operateAtOnce(s.named(first)[0], s.named(second)[0])
		return
	}

	s.logf("== %s", alone.name)
	promised := alone.do(s, r)
	s.requireOnAir(alone.name, time.Minute)
	s.requireKept(alone.name, promised)

	if *only != "" || chance(r, 50) {
		return
	}

	ofOrigins := slices.DeleteFunc(slices.Clone(all), func(o operation) bool { return !o.changesOrigins })
	others := slices.DeleteFunc(all, func(o operation) bool { return o.changesOrigins })
	s.operateAtOnce(pick(r, ofOrigins...), pick(r, others...))
}

func (s *site) named(part string) []operation {
	return slices.DeleteFunc(slices.Clone(s.operations), func(o operation) bool { return !strings.Contains(o.name, part) })
}

func (s *site) operateAtOnce(pair ...operation) {
	s.isChaotic = true

	var both sync.WaitGroup
	for _, o := range pair {
		own := s.random.forActor(o.name)
		both.Go(func() {
			time.Sleep(between(own, 0, 5*time.Second))
			s.logf("== %s", o.name)
			o.do(s, own)
		})
	}
	both.Wait()

	s.requireOnAir(pair[0].name+", and "+pair[1].name, time.Minute)
}

func (s *site) resetUsers() {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, u := range s.residents {
		u.cut = nil
		u.longestPause = 0
	}
}

// requireOnAir waits until all residents have had media for a while. A viewer has that only at a server
// which its encoder feeds.
func (s *site) requireOnAir(after string, limit time.Duration) {
	const steady = 3 * time.Second

	var missing *user
	missedAt := time.Now()

	isSteady := s.await(limit+steady, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()

		if i := slices.IndexFunc(s.residents, func(u *user) bool { return !u.isOnAir() }); i >= 0 {
			missing = s.residents[i]
			missedAt = time.Now()
		}

		return time.Since(missedAt) >= steady
	})

	if !isSteady {
		s.violated("law 4: %s: still off the air after %s: %s", after, limit, missing.name)
	}
}

// promise is the most that an operation may cost the residents.
type promise struct {
	pause  time.Duration
	mayCut []*user
	except []*user // are promised nothing
}

func (s *site) requireKept(name string, p promise) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, u := range s.residents {
		if slices.Contains(p.except, u) {
			continue
		}

		if u.cut != nil && !slices.Contains(p.mayCut, u) {
			s.violated("%s: a client was cut: %s: %v", name, u.name, u.cut)
		}
		if u.longestPause > p.pause {
			s.violated("%s: a pause of more than %s: %s: %s", name, p.pause, u.name, u.longestPause)
		}
	}
}

// broken reports a broken promise of an operation, which holds only while it runs alone.
func (s *site) broken(format string, args ...any) {
	if !s.isChaotic {
		s.violated(format, args...)
	}
}
