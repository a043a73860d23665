package simulation

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

var (
	days      = flag.Uint64("days", 40, "how many seeds TestLaws plays")
	only      = flag.String("operation", "", "TestLaws draws only operations with this in their name")
	onlyHosts = flag.Bool("hosts", false, "TestLaws draws whole hosts on each day, and not on each fifth")
	pair      = flag.String("pair", "", "TestLaws runs only two operations at once: A+B, each a part of a name")
)

// TestLaws checks the five laws of architecture.md, that viewers end up where their encoder is, and that a stream has one encoder.
func TestLaws(t *testing.T) {
	for _, day := range chosenSeeds(*days) {
		s := playDay(t, day)
		report(t, day, s.trace, s.violations)
	}
}

func playDay(t *testing.T, seed uint64) (s *site) {
	t.Helper()

	if seed%5 == 0 || *onlyHosts {
		return playHostDay(t, seed)
	}

	inBubble(t, func(*testing.T) {
		s = newSite(seed)
		s.operations = append(operations(), uselessOperations()...)
		s.play()
	})

	return s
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
	s.locked(func() { s.isChaotic = true })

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
