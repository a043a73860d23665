package simulation

import (
	"context"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/replicated"
)

// scene is a [site] for a written scenario. The seed sets only small delays, so a scenario must hold with any -first.
// test/mutation has the bug that each scenario detects.
type scene struct {
	*site

	t *testing.T
}

// sceneRoom is how many clients fit into each server of a scene.
const sceneRoom = 20

// withScene runs a scenario with some peers, and no servers yet. The laws are checked as on any day.
func withScene(t *testing.T, peers int, scenario func(s scene)) {
	t.Helper()

	inBubble(t, func(t *testing.T) {
		t.Helper()

		s := &site{random: seededRand(*first), began: time.Now(), isStated: true}
		s.addPeers(peers)
		s.limit = sceneRoom + s.forChecks()

		t.Cleanup(func() {
			if t.Failed() || len(s.violations) > 0 {
				t.Error(strings.Join(s.trace, "\n"))
			}
		})
		defer s.open()()

		scenario(scene{s, t})
	})
}

func (s scene) must(err error) {
	s.t.Helper()

	if err != nil {
		s.t.Fatal(err)
	}
}

func (s scene) eventually(what string, limit time.Duration, isTrue func() bool) {
	s.t.Helper()

	if !s.await(limit, isTrue) {
		s.t.Fatalf("not within %s: %s", limit, what)
	}
}

// roles returns the leader and the other peers.
func (s scene) roles() (leader *sitePeer, others []*sitePeer) {
	id, _ := s.group.leader()
	for _, p := range s.peers {
		if p.id == id {
			leader = p
		} else {
			others = append(others, p)
		}
	}

	return leader, others
}

// balancer returns that of the leader.
func (s scene) balancer() *replicated.Balancer {
	leader, _ := s.roles()

	return leader.run().balancer
}

// addServer starts a server, and waits for its heartbeat.
func (s scene) addServer() *server {
	s.startServer("", "")
	time.Sleep(time.Second)

	return s.newestServer()
}

// restartWithNewID returns the next process of a server, which has sent no heartbeat yet.
func (s scene) restartWithNewID(o *server) *server {
	s.stopServer(o)
	s.startServer(o.host, "")

	return s.newestServer()
}

func (s scene) newestServer() *server {
	all := s.running()

	return all[len(all)-1]
}

// hang makes a server answer nothing from now on, while its heartbeats go on.
func (s scene) hang(o *server) {
	s.locked(func() {
		o.isStalled = true
		o.isWedged = true
	})
}

func (s scene) status(o *server) lb.OriginStatus {
	status, _ := s.balancer().Origin(o.ID)

	return status
}

// startShows puts streams on the air at the leader, each with an encoder and some viewers. They become the residents.
func (s scene) startShows(streams, viewers int) {
	for stream := range streams {
		s.residents = append(s.residents, s.newUser(encoder, stream, 0))
		for i := range viewers {
			s.residents = append(s.residents, s.newUser(rtmpViewer, stream, i))
		}
	}

	for _, u := range s.residents {
		u.only, _ = s.roles()
	}

	s.startUsers(s.residents...)
	s.requireOnAir("the start", time.Minute)
	s.resetUsers()
}

// place acquires a stream as an encoder does. No session follows the lease, so the scenario decides what comes next.
func (s scene) place(stream int) (lb.Lease, error) {
	ctx, cancel := context.WithTimeout(s.life, 200*time.Millisecond)
	defer cancel()

	return s.balancer().Acquire(ctx, lb.Want{Stream: streamNamed(stream), Protocol: lb.RTMP, Publish: true, Movable: true})
}

// placeAll places the streams from 0 to count-1.
func (s scene) placeAll(count int) (leases []lb.Lease) {
	s.t.Helper()

	for stream := range count {
		lease, err := s.place(stream)
		s.must(err)
		leases = append(leases, lease)
	}

	return leases
}

// fill takes all seats at a server that the leader grants, as a crowd would, and returns their number.
func (s scene) fill(o *server) (seats int) {
	for seats <= s.limit && s.balancer().TakeSeat(s.life, o.Origin) == nil {
		seats++
	}

	return seats
}

// requireFreeSeats fills a server, which must take from 1 to most viewers.
func (s scene) requireFreeSeats(o *server, most int) {
	s.t.Helper()

	if seats := s.fill(o); seats == 0 || seats > most {
		s.t.Errorf("a crowd gets %d seats at %s, which has room for %d", seats, o.ID, most)
	}
}
