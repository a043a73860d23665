package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// site is a simulation of what clients get while an operator works. Unlike a [world], it has media: its
// sessions follow their streams, and its peers check their origins. All timeouts have their defaults.
type site struct {
	random seededRand
	net    *network
	group  *group
	peers  []*sitePeer
	began  time.Time

	operations []operation // from which it draws

	limit     int  // of each server's connections
	isStated  bool // the peers know the limit
	isChaotic bool // several operations run at once

	// For whole hosts; see playHostDay.
	front                atomic.Pointer[sitePeer] // has the address; nil: clients go to any peer
	servesAlone          bool
	serversStayReachable atomic.Bool  // in a partition
	guests               atomic.Int32 // so far

	life       context.Context //nolint:containedctx // ends with the simulation
	background sync.WaitGroup

	mu        sync.Mutex // guards what follows, and all servers, links and users
	servers   []*server  // the latest process of each host
	processes int        // started so far
	residents []*user    // the encoders and viewers that stay all the time
	links     []*link
	delayed   []delivery

	traceMu    sync.Mutex // guards what follows
	trace      []string
	violations []string
}

const (
	mediaTick = 500 * time.Millisecond
	gop       = 4 * mediaTick
)

// newSite draws a fleet that has room for its residents after the loss of one origin, but not much more.
func newSite(seed uint64) *site {
	s := &site{random: seededRand(seed), began: time.Now()}
	r := s.random.forActor("site")

	s.addPeers(1 + 2*r.IntN(2))

	origins := 2 + r.IntN(4)
	for i := range origins * (2 + r.IntN(3)) {
		s.residents = append(s.residents, s.newUser(encoder, i, 0), s.newUser(rtmpViewer+role(i%2), i, 0))
	}

	s.limit = 1000
	s.isStated = chance(r, 70)
	if s.isStated {
		s.limit = max(len(s.residents)/(origins-1)+4, s.forChecks()) + s.forChecks()
	}

	for i := range origins {
		s.servers = append(s.servers, &server{host: fmt.Sprint("o", i), isDead: true})
	}

	return s
}

func (s *site) addPeers(count int) {
	s.net = newNetwork(s.random)
	s.group = &group{net: s.net, random: s.random, members: make(map[string]*member)}

	for i := range count {
		p := &sitePeer{site: s, id: string(rune('a' + i)), disk: newDisk()}
		s.peers = append(s.peers, p)
		s.group.ids = append(s.group.ids, p.id)
	}
}

// forChecks is how many connections of a server's limit stay free for the checks of the peers; see balancing.md.
func (s *site) forChecks() int { return 2 + 4*len(s.peers) }

// play starts everything, and makes the operator work.
func (s *site) play() {
	defer s.open()()

	s.operate(s.random.forActor("operator"))
}

// open starts the peers and servers, and waits until the residents are on the air.
func (s *site) open() (stop func()) {
	life, end := context.WithCancel(context.Background())
	s.life = life

	for _, p := range s.peers {
		p.start()
	}
	s.background.Go(func() { s.group.runElections(life) })
	s.background.Go(s.runMedia)
	s.await(time.Minute, func() bool { return s.peers[0].run().balancer.Decisive() == nil })

	for _, old := range slices.Clone(s.servers) {
		s.startServer(old.host, "")
	}
	time.Sleep(time.Second)

	for _, u := range s.residents {
		s.background.Go(func() { u.run(life) })
	}
	s.requireOnAir("the start", time.Minute)

	return func() {
		end()
		s.background.Wait()
		for _, p := range s.peers {
			p.kill()
		}
		time.Sleep(time.Minute) // for the last checks
	}
}

// await reports whether a condition comes true within a time.
func (s *site) await(limit time.Duration, isTrue func() bool) bool {
	for deadline := time.Now().Add(limit); !isTrue(); time.Sleep(mediaTick) {
		if time.Now().After(deadline) {
			return false
		}
	}

	return true
}

func (s *site) locked(do func()) {
	s.mu.Lock()
	defer s.mu.Unlock()

	do()
}

// anyPeer returns a running peer, as a load balancer would, or nil.
func (s *site) anyPeer(r *rand.Rand) *run {
	if front := s.front.Load(); front != nil {
		return front.run()
	}

	for _, i := range r.Perm(len(s.peers)) {
		if at := s.peers[i].run(); at != nil {
			return at
		}
	}

	return nil
}

func (s *site) logf(format string, args ...any) {
	s.traceMu.Lock()
	defer s.traceMu.Unlock()

	s.trace = append(s.trace, fmt.Sprintf("%8.3f  ", time.Since(s.began).Seconds())+fmt.Sprintf(format, args...))
}

func (s *site) violated(format string, args ...any) {
	s.logf("VIOLATION: "+format, args...)

	s.traceMu.Lock()
	defer s.traceMu.Unlock()

	s.violations = append(s.violations, fmt.Sprintf(format, args...))
}
