package simulation

import (
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/lb/liveness"
)

// These scenarios have connections that the leader could overlook when it keeps an origin within its limit (law 2).

// The hung origin may be the first to return, and still has those connections then.
func TestStalledConnectionsKeepTheirSeats(t *testing.T) {
	withScene(t, 1, func(s scene) {
		hung := s.addServer()
		s.startShows(4, 1)
		next := s.addServer()

		s.locked(func() { next.isMute = true })
		s.hang(hung)
		s.eventually("the streams are placed elsewhere", hangPause, func() bool { return s.status(hung).Streams == 0 })

		s.requireFreeSeats(hung, sceneRoom-len(s.residents))
	})
}

// Clients that are quicker than a server's first heartbeat reach it under its old id.
func TestClientsUnderAnOldIDCount(t *testing.T) {
	const streams, viewers = 3, 5

	for _, verdictTime := range []time.Duration{mediaTick, liveness.ProbeTimeout + mediaTick} {
		withScene(t, 1, func(s scene) {
			old := s.addServer()
			s.placeAll(streams)
			s.balancer().AddSeats(old.ID, viewers)

			restarted := s.restartWithNewID(old)
			time.Sleep(verdictTime)

			if _, err := s.place(streams); err == nil {
				s.t.Errorf("after %s, a new stream overtakes those of the old id", verdictTime)
			}
			s.requireFreeSeats(restarted, sceneRoom-streams-viewers)
		})
	}
}

func TestFullOriginHasRoomForChecksUnderTwoIDs(t *testing.T) {
	withScene(t, 3, func(s scene) {
		s.requireFreeSeats(s.addServer(), sceneRoom)
	})
}

// The peer checks the origins again as soon as it is back.
func TestRoomIsKeptForTheChecksOfAPeerThatSendsNoReports(t *testing.T) {
	withScene(t, 3, func(s scene) {
		o := s.addServer()
		_, others := s.roles()

		others[0].kill()
		defer others[0].start()
		time.Sleep(time.Minute)

		s.requireFreeSeats(o, sceneRoom)
	})
}

func TestViewersOfAnUnheardPeerKeepTheirSeats(t *testing.T) {
	withScene(t, 3, func(s scene) {
		o := s.addServer()
		s.startShows(1, 5)

		old, _ := s.roles()
		s.net.spareGossip() // the seats of a failed member are free
		s.net.partition(s.group.ids, []string{old.id}, 3)
		time.Sleep(10 * time.Second) // for an election, and for the claims of the other peers

		s.requireFreeSeats(o, sceneRoom-len(s.residents))
	})
}

func TestPeerOpensOneCheckAtATimeAtAHungOrigin(t *testing.T) {
	withScene(t, 1, func(s scene) {
		o := s.addServer()
		s.startShows(1, 0)

		s.hang(o)
		time.Sleep(liveness.ProbeTimeout + mediaTick)

		s.locked(func() {
			for i, c := range o.sockets[1:] {
				if earlier := o.sockets[i]; c.openedAt.Equal(earlier.openedAt) {
					s.t.Errorf("two checks at once, at the ports %s and %s", earlier.port, c.port)
				}
			}
		})
	})
}

// The target has room for the encoders of two moves, but only for the viewers of one.
func TestRebalanceKeepsRoomForViewersOnTheirWay(t *testing.T) {
	withScene(t, 1, func(s scene) {
		s.addServer()
		s.startShows(4, 3)
		target := s.addServer()
		s.balancer().AddSeats(target.ID, sceneRoom-6)
		time.Sleep(time.Minute) // for its slow start

		plan, err := s.balancer().StartRebalance(s.life, 2)
		s.must(err)
		time.Sleep(3 * gop)

		if moved := s.status(target).Streams; len(plan.Moves) != 2 || moved != 1 {
			s.t.Errorf("%d of %d planned streams have moved; want 1 of 2", moved, len(plan.Moves))
		}
		s.requireKept("the rebalance", promise{pause: noPause})
	})
}

// A peer that cannot reach an origin moves all its streams away at the same moment.
func TestDisplacedStreamsCountBeforeTheyHaveMoved(t *testing.T) {
	const room = 3

	withScene(t, 3, func(s scene) {
		s.addServer()
		leases := s.placeAll(3 * room)
		target := s.addServer()
		s.balancer().AddSeats(target.ID, sceneRoom-room)
		time.Sleep(3 * time.Second) // for the peers' claims

		var moves sync.WaitGroup
		for _, l := range leases {
			want := lb.Want{Stream: l.Placement.Stream, Protocol: lb.RTMP, Publish: true}
			moves.Go(func() { s.logf("displace: %v", s.balancer().Displace(s.life, l, want)) })
		}
		moves.Wait()

		if moved := s.status(target).Streams; moved != room {
			s.t.Errorf("%d streams have moved to an origin with room for %d", moved, room)
		}
	})
}
