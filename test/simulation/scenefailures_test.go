package simulation

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy"
)

// These scenarios are about where streams go when an origin fails or is drained.

func TestHeartbeatsDoNotBringUpTheLastOriginWhileItHangs(t *testing.T) {
	withScene(t, 1, func(s scene) {
		o := s.addServer()
		s.startShows(1, 0)

		s.hang(o)
		s.requireStaysDown(o)
	})
}

// The spare has no streams, so no peer reports how it has failed.
func TestOriginThatFailedWithOthersNeedsAProbe(t *testing.T) {
	withScene(t, 3, func(s scene) {
		s.addServer()
		s.addServer()
		s.startShows(6, 0)
		spare := s.addServer()

		for _, o := range s.running() {
			s.hang(o)
		}
		s.requireStaysDown(spare)
	})
}

func (s scene) requireStaysDown(o *server) {
	s.t.Helper()

	s.eventually("the origin is down", time.Minute, func() bool { return s.status(o).State == lb.Down })

	if s.await(3*heartbeatInterval, func() bool { return s.status(o).State == lb.Up }) {
		s.t.Errorf("%s answers nothing, and its heartbeat has brought it up", o.ID)
	}
}

func TestPeersTellEachOtherOfRefusals(t *testing.T) {
	withScene(t, 3, func(s scene) {
		refusing := s.addServer()
		s.locked(func() { refusing.isRefusing = true })

		u := s.newUser(encoder, 0, 0)
		if err := u.connect(s.life, s.peers[0].run()); !errors.Is(err, proxy.ErrRefused) {
			s.t.Fatalf("the first attempt: %v", err)
		}

		s.addServer()
		u.only = s.peers[1]
		s.residents = append(s.residents, u)
		s.startUsers(u)

		s.requireOnAir("a refusal", time.Minute)
		s.locked(func() {
			if u.cut != nil {
				s.t.Errorf("the encoder is refused at the next peer too: %v", u.cut)
			}
		})
	})
}

// Three origins stop in turn under the same streams, which then fill the fourth. Viewers wait only a minute for room.
func TestFullOriginIsRelievedOfSuspects(t *testing.T) {
	const streams = 5

	withScene(t, 1, func(s scene) {
		s.addServer()
		s.startShows(streams, sceneRoom/streams-1)
		for range 4 {
			s.must(s.balancer().Drain(s.life, s.addServer().ID, time.Time{}))
		}

		all := s.running()
		for i, o := range all[:3] {
			s.must(s.balancer().Ready(s.life, all[i+1].ID))
			s.stopServer(o)
			s.requireOnAir("a stop", time.Minute)
		}

		if suspects := s.balancer().SuspectStreams(); len(suspects) != streams {
			s.t.Fatalf("suspects = %v; want all streams", suspects)
		}

		empty := all[4]
		s.must(s.balancer().Ready(s.life, empty.ID))
		s.eventually("a stream moves to the empty origin", 35*time.Second, func() bool { return s.status(empty).Streams > 0 })
	})
}

// A partition has delayed a peer's claim to publish. If it stood, the stream would seem fed at its next origin, and
// the encoder would never follow.
func TestLateClaimOfAPublisherAtTheOldOriginIsTakenBack(t *testing.T) {
	withScene(t, 3, func(s scene) {
		old := s.addServer()
		stream := s.placeAll(1)[0].Placement.Stream
		s.addServer()

		s.stopServer(old)
		s.balancer().Suspect(old.ID, io.EOF)
		time.Sleep(3 * time.Second)

		leader, others := s.roles()
		_, err := others[0].run().balancer.Acquire(s.life, lb.Want{Stream: stream, Protocol: lb.RTMP})
		s.must(err)

		_, err = leader.run().node.Propose(s.life, fsm.Place{Stream: stream, Holder: leader.run().holder, Publish: true})
		s.must(err)
		time.Sleep(time.Second)

		if p, _, _ := s.balancer().Lookup(stream); p.Publishing {
			s.t.Errorf("the stream seems fed at %s, but its encoder is at %s", p.Origin, old.ID)
		}
	})
}

// Each session of the encoder ends before its next key frame, so none can complete a move.
func TestDrainEndsWhileTheEncoderKeepsReconnecting(t *testing.T) {
	withScene(t, 3, func(s scene) {
		drained := s.addServer()
		viewer := s.newUser(rtmpViewer, 0, 0)
		s.startUsers(viewer)

		u := s.newUser(encoder, 0, 0)
		u.hasOneKeyFrame = true
		s.background.Go(func() {
			for s.life.Err() == nil {
				ctx, cancel := context.WithTimeoutCause(s.life, 5*time.Second, proxy.ErrPublisherLost)
				s.logf("%s: %v", u.name, u.connect(ctx, s.peers[0].run()))
				cancel()
				time.Sleep(mediaTick)
			}
		})

		s.awaitOnAir(time.Minute, viewer)
		s.addServer()
		s.must(s.balancer().Evacuate(s.life, drained.ID, time.Time{}))
		s.eventually("the drain ends", time.Minute, func() bool { return s.status(drained).Streams == 0 })

		s.residents = append(s.residents, viewer)
		s.requireOnAir("the drain", returnPause)
		s.locked(func() {
			if viewer.cut != nil {
				s.t.Errorf("the viewer was cut: %v", viewer.cut)
			}
		})
	})
}
