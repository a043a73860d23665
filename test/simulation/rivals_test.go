package simulation

import (
	"math/rand/v2"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// requireOneEncoderEach checks at the servers that no stream is live from two encoders. One encoder may feed two
// servers, during a move. If an origin fails while its encoder's peer is cut off, nobody can keep that. It needs site.mu.
func (s *site) requireOneEncoderEach() {
	first := make(map[lb.Stream]*link)

	for _, l := range s.links {
		isLive := l.server.publishers[l.user.stream] == l && l.isActive && time.Since(l.heardAt) == 0
		if !isLive {
			continue
		}

		if other := first[l.user.stream]; other != nil && other.user != l.user {
			s.broken("a stream is live at two origins: %s at %s, and %s at %s", other.user.name, other.server.ID, l.user.name, l.server.ID)
		}
		first[l.user.stream] = l
	}
}

// retrySecondEncoders brings a standby or a wrong key for each stream, mostly while a peer is cut off from the others.
func (s *site) retrySecondEncoders(r *rand.Rand) promise {
	lonely := pick(r, s.peers...)
	at := lonely

	if len(s.peers) > 1 && chance(r, 80) {
		at = s.otherPeer(r, lonely.id)

		s.logf("cut off %s", lonely.id)
		s.net.partition(s.group.ids, []string{lonely.id}, 3)
		defer s.net.heal()
	}

	for round := range 2 {
		time.Sleep(between(r, 0, 3*fsm.ReleaseAfter)) // long enough for a lease or a placement to end

		var rivals []*user
		for stream := range len(s.residents) / 2 {
			u := s.newUser(encoder, stream, 1+round)
			u.only = at
			u.hasWrongKey = chance(r, 30)
			rivals = append(rivals, u)
		}

		leave := s.startUsers(rivals...)
		time.Sleep(15 * time.Second)
		leave()
	}

	return promise{pause: noPause}
}

// The stream has no viewer, so only the cut-off peer holds it.
func TestSecondEncodersLeaveTheStreamOfACutOffPeerAlone(t *testing.T) {
	withScene(t, 3, func(s scene) {
		o := s.addServer()
		leader, others := s.roles()

		first := s.newUser(encoder, 0, 0)
		first.only = others[0]
		s.startUsers(first)
		s.awaitOnAir(time.Minute, first)
		s.addServer()

		s.net.partition(s.group.ids, []string{others[0].id}, 3)
		for round := range 3 {
			second := s.newUser(encoder, 0, 1+round)
			second.only = leader
			second.hasWrongKey = round == 0

			leave := s.startUsers(second)
			time.Sleep(30 * time.Second)
			leave()
			time.Sleep(2 * fsm.ReleaseAfter)

			if p, _, _ := s.balancer().Lookup(first.stream); p.Origin != o.ID {
				s.t.Errorf("after %s, the stream is placed at %q; want %s", second.name, p.Origin, o.ID)
			}
		}
	})
}

func TestEncoderOfADeadPeerLeavesAnOriginThatFailsIt(t *testing.T) {
	for name, fail := range map[string]func(scene, *server){
		"refuses": func(s scene, o *server) { s.locked(func() { o.isRefusing = true }) },
		"is dead": func(s scene, o *server) { s.stopServer(o) },
		"hangs":   scene.hang,
	} {
		t.Run(name, func(t *testing.T) {
			withScene(t, 3, func(s scene) {
				o := s.addServer()
				leader, others := s.roles()

				first := s.newUser(encoder, 0, 0)
				first.only = others[0]
				s.startUsers(first)
				s.awaitOnAir(time.Minute, first)
				s.addServer()

				others[0].kill()
				defer others[0].start()
				time.Sleep(10 * time.Second)
				fail(s, o)

				back := s.newUser(encoder, 0, 1)
				back.only = leader
				defer s.startUsers(back)()

				if !s.awaitOnAir(hangPause+stepTimeout, back) {
					s.t.Error("the encoder stays off the air")
				}
			})
		})
	}
}
