package simulation

import (
	"context"
	"math/bits"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// operation is something that an operator does or suffers. It leaves a whole fleet behind, and returns what
// it may have cost.
type operation struct {
	name           string
	do             func(*site, *rand.Rand) promise
	changesOrigins bool // it starts or stops servers, or needs them to stay
}

// The pauses of promises.md.
const (
	noPause    = 2 * time.Second
	crashPause = gop + 3*time.Second
	hangPause  = gop + 8*time.Second
	// returnPause is that of an encoder which connects again.
	returnPause = gop + 5*time.Second
)

func operations() []operation {
	return []operation{
		{"an origin restarts", (*site).restartOrigin, true},
		{"origins are replaced in turn", (*site).replaceOrigins, true},
		{"law 3: origins are drained and replaced in turn", (*site).drainOrigins, true},
		{"a new fleet replaces the old", (*site).replaceFleet, true},
		{"all origins restart", (*site).restartAllOrigins, true},
		{"a stream crashes origins", (*site).crashOrigins, true},
		{"law 2: a full fleet loses an origin", (*site).loseOriginWhenFull, true},
		{"a move fails late", (*site).failMove, true},
		{"law 5: an origin hangs", (*site).stallOrigin, true},
		{"law 5: an origin ignores its clients' return", (*site).muteOrigin, true},
		{"all origins stall", (*site).stallAllOrigins, false},
		{"a switch flaps", (*site).flapSwitch, false},
		{"law 2: a crowd comes", (*site).overload, false},
		{"law 3: a peer stops or dies", (*site).restartPeer, false},
		{"law 4: a clock steps", (*site).stepClock, false},
		{"all peers restart", (*site).restartAllPeers, false},
		{"law 1: the peers lose each other", (*site).splitPeers, false},
		{"second encoders keep trying", (*site).retrySecondEncoders, false},
	}
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

func (s *site) restartOrigin(r *rand.Rand) promise {
	o := pick(r, s.running()...)

	s.stopServer(o)
	time.Sleep(between(r, 0, pick(r, 0, 20*time.Millisecond, 8*time.Second)))
	id := pick(r, o.ID, "")
	s.startServer(o.host, id)
	time.Sleep(3 * time.Second)

	if id != o.ID {
		s.forget(r, o)
	}

	return promise{pause: crashPause}
}

// forget removes the old id of a server, as a peer's sweeper does.
func (s *site) forget(r *rand.Rand, o *server) {
	ctx, cancel := context.WithTimeout(s.life, callTimeout)
	defer cancel()

	if at := s.anyPeer(r); at != nil {
		s.logf("forget %s: %v", o.ID, at.balancer.ForgetOrigin(ctx, o.ID))
	}
}

func (s *site) replaceOrigins(r *rand.Rand) promise {
	const sameAddress, newAddress, newFirst = 0, 1, 2
	way := r.IntN(3)

	for _, o := range s.running() {
		if way == newFirst {
			s.startServer("", "")
			time.Sleep(time.Second)
		}

		s.stopServer(o)
		time.Sleep(time.Second)

		switch way {
		case sameAddress:
			s.startServer(o.host, pick(r, o.ID, ""))
		case newAddress:
			s.startServer("", "")
		}
		time.Sleep(between(r, 3*time.Second, 5*time.Second))
	}

	return promise{pause: crashPause}
}

func (s *site) drainOrigins(r *rand.Rand) promise {
	for _, o := range s.running()[:2] {
		s.drain(r, o)
		s.awaitEmpty(r, o)

		s.stopServer(o)
		s.startServer("", "")
		time.Sleep(time.Second)
	}

	return promise{pause: noPause}
}

func (s *site) drain(r *rand.Rand, o *server) {
	ctx, cancel := context.WithTimeout(s.life, callTimeout)
	defer cancel()

	if at := s.anyPeer(r); at != nil {
		s.logf("drain %s: %v", o.ID, at.balancer.Evacuate(ctx, o.ID, time.Time{}))
	}
}

func (s *site) awaitEmpty(r *rand.Rand, o *server) {
	isEmpty := s.await(30*time.Second, func() bool {
		at := s.anyPeer(r)
		if at == nil {
			return false
		}

		status, _ := at.balancer.Origin(o.ID)

		return status.Streams == 0
	})

	if !isEmpty {
		s.broken("the drain of %s does not end", o.ID)
	}
}

// replaceFleet shrinks the fleet under its streams, just as a stream that crashes origins would.
func (s *site) replaceFleet(r *rand.Rand) promise {
	const suspectsPause = 10 * time.Second

	old := s.running()
	for range old {
		s.startServer("", "")
	}

	isUnlucky := chance(r, 50) // each stop hits the same stream
	if isUnlucky {
		old = old[:min(len(old), 3)]
	}

	for _, o := range old {
		time.Sleep(between(r, time.Second, 4*time.Second))

		if hit := s.originOf(s.residents[0].stream); isUnlucky && hit != nil {
			o = hit
		}

		s.stopServer(o)
	}

	return promise{pause: suspectsPause + returnPause, mayCut: s.residents}
}

func (s *site) restartAllOrigins(r *rand.Rand) promise {
	began := time.Now()
	all := s.running()
	for _, o := range all {
		s.stopServer(o)
	}

	for _, o := range all {
		time.Sleep(between(r, 0, 3*time.Second))
		s.startServer(o.host, pick(r, o.ID, ""))
	}

	if s.isStated { // the first origin fills up, and streams must then move to make room for their viewers
		return promise{pause: time.Since(began) + 30*time.Second, mayCut: s.residents}
	}

	return promise{pause: time.Since(began) + returnPause, mayCut: s.residents}
}

// crashOrigins publishes a stream that crashes each server, which a supervisor then starts again. After some
// crashes the others must be left in peace. When its encoder is mended, the stream must get on the air.
func (s *site) crashOrigins(r *rand.Rand) promise {
	crashesToLearn := 5 + bits.Len(uint(len(s.residents)/2)) // from the fifth on, each clears half of the streams

	bad := s.newUser(encoder, 99, 0)
	s.background.Go(func() { bad.run(s.life) })

	var lackRoom []*user
	restartTime := between(r, 100*time.Millisecond, 6*time.Second)
	for crash := range crashesToLearn + 2 {
		var o *server
		isPublished := s.await(time.Minute, func() bool {
			o = s.originOf(bad.stream)
			return o != nil
		})
		if !isPublished {
			break
		}

		time.Sleep(between(r, time.Second, 3*time.Second))
		if crash == crashesToLearn {
			s.resetUsers()
			lackRoom = s.withoutRoomBesides(o)
		}

		s.stopServer(o)
		time.AfterFunc(restartTime, func() { s.startServer(o.host, o.ID) })
	}

	time.Sleep(restartTime + time.Millisecond)
	if !s.await(time.Minute, func() bool { return s.originOf(bad.stream) != nil }) {
		s.broken("law 4: a stream that no longer crashes origins stays off the air")
	}

	return promise{pause: noPause, except: lackRoom}
}

// withoutRoomBesides returns the residents for which a stated limit has left no room at the other servers.
func (s *site) withoutRoomBesides(o *server) []*user {
	s.mu.Lock()
	defer s.mu.Unlock()

	return slices.DeleteFunc(slices.Clone(s.residents), func(u *user) bool { return !s.isStated || (u.isOnAir() && u.on != o) })
}

// startCrowd brings more encoders and viewers than a fleet with a stated limit can carry.
func (s *site) startCrowd(r *rand.Rand) (crowd []*user, leave func()) {
	ctx, leave := context.WithCancel(s.life)

	for i := range min(s.limit, 20) * len(s.running()) {
		u := s.newUser(flvViewer, r.IntN(len(s.residents)/2), 1+i)
		if chance(r, 30) {
			u = s.newUser(encoder, 100+r.IntN(1e6), 0)
		}

		crowd = append(crowd, u)
		s.background.Go(func() { u.run(ctx) })
	}
	time.Sleep(6 * time.Second)

	return crowd, leave
}

func (s *site) overload(r *rand.Rand) promise {
	crowd, leave := s.startCrowd(r)
	defer leave()

	s.mu.Lock()
	defer s.mu.Unlock()

	if !slices.ContainsFunc(crowd, (*user).isOnAir) {
		s.broken("law 1: the fleet has room, and takes none of the crowd")
	}

	for _, u := range crowd {
		if !u.isOnAir() && (u.cut == nil || u.slowestRefusal > 2*time.Second) {
			s.broken("law 2: %s gets no quick refusal", u.name)
		}
	}

	return promise{pause: noPause}
}

// loseOriginWhenFull makes encoders wait for room, for longer than the place timeout.
func (s *site) loseOriginWhenFull(r *rand.Rand) promise {
	const away = 8 * time.Second

	_, leave := s.startCrowd(r)
	o := pick(r, s.running()...)

	s.stopServer(o)
	time.Sleep(away)

	leave()
	s.startServer(o.host, o.ID)

	viewers := slices.DeleteFunc(slices.Clone(s.residents), func(u *user) bool { return u.role == encoder })

	return promise{pause: away + fsm.ReleaseAfter + crashPause, mayCut: viewers}
}

// failMove lets the next origin of a drain drop an encoder when its viewer has just arrived there.
func (s *site) failMove(r *rand.Rand) promise {
	viewer := s.residents[1+2*r.IntN(len(s.residents)/2)]

	var from *server
	s.locked(func() { from = viewer.on })
	s.drain(r, from)

	s.await(10*time.Second, func() bool {
		s.mu.Lock()
		defer s.mu.Unlock()

		feed := viewer.on.publishers[viewer.stream]
		if viewer.on == from || feed == nil {
			return false
		}

		s.logf("%s drops the encoder of %s", viewer.on.ID, viewer.stream.Name)
		feed.reset()

		return true
	})

	s.awaitEmpty(r, from)
	s.stopServer(from)
	s.startServer("", "")

	return promise{pause: crashPause}
}

func (s *site) stall(servers []*server, length time.Duration) {
	set := func(isStalled bool) {
		s.mu.Lock()
		defer s.mu.Unlock()

		for _, o := range servers {
			o.isStalled = isStalled
		}
		s.deliverDelayed()
	}

	set(true)
	time.Sleep(length)
	set(false)
	s.logf("the stall ends")
}

func (s *site) stallOrigin(r *rand.Rand) promise {
	s.stall([]*server{pick(r, s.running()...)}, between(r, time.Second, 15*time.Second))

	return promise{pause: hangPause}
}

// stallAllOrigins must cost no more than a hang of the only origin.
func (s *site) stallAllOrigins(r *rand.Rand) promise {
	length := between(r, 6*time.Second, 20*time.Second)
	if chance(r, 30) { // a spare, which no peer checks
		s.startServer("", "")
		time.Sleep(time.Second)
	}

	before := make(map[lb.Stream]*server)
	for _, u := range s.residents {
		before[u.stream] = s.originOf(u.stream)
	}

	s.stall(s.running(), length)
	time.Sleep(8 * time.Second)

	for stream, o := range before {
		if s.originOf(stream) != o {
			s.broken("law 2: all origins stall, and a stream has moved: %s", stream.Name)
		}
	}

	return promise{pause: length + 3*time.Second}
}

func (s *site) muteOrigin(r *rand.Rand) promise {
	o := pick(r, s.running()...)

	s.locked(func() { o.isMute = true })
	s.dropClients(o)
	time.Sleep(2 * stepTimeout)
	s.locked(func() { o.isMute = false })

	return promise{pause: stepTimeout + crashPause}
}

// flapSwitch cuts some or all origins off from the peers, several times.
func (s *site) flapSwitch(r *rand.Rand) promise {
	began := time.Now()

	var hosts []string
	all := s.running()
	for _, o := range all[:min(1+r.IntN(5), len(all))] {
		hosts = append(hosts, o.host)
	}

	for range 2 + r.IntN(4) {
		s.logf("cut off %v", hosts)
		s.net.partition(s.group.ids, hosts, 3)
		time.Sleep(between(r, time.Second, 7*time.Second))

		s.logf("heal the network")
		s.net.heal()
		time.Sleep(between(r, time.Second, 4*time.Second))
	}

	return promise{pause: time.Since(began) + hangPause + returnPause, mayCut: s.residents}
}

// restartPeer has the same promise for both ways to end a peer.
func (s *site) restartPeer(r *rand.Rand) promise {
	p := pick(r, s.peers...)

	var own []*user
	s.locked(func() {
		own = slices.DeleteFunc(slices.Clone(s.residents), func(u *user) bool { return u.peer != p.id })
	})

	pick(r, p.terminate, p.kill)()
	time.Sleep(between(r, 0, time.Second))
	p.start()

	return promise{pause: returnPause, mayCut: own}
}

func (s *site) restartAllPeers(r *rand.Rand) promise {
	began := time.Now()
	for _, p := range s.peers {
		p.kill()
	}

	for _, p := range s.peers {
		time.Sleep(between(r, 0, 3*time.Second))
		p.start()
	}

	return promise{pause: time.Since(began) + returnPause, mayCut: s.residents}
}

// splitPeers takes the majority away. Streams go on, and get new viewers.
func (s *site) splitPeers(r *rand.Rand) promise {
	for _, id := range s.group.ids {
		s.net.partition(s.group.ids, []string{id}, 3)
	}
	defer s.net.heal()

	time.Sleep(between(r, 0, 10*time.Second))

	ctx, leave := context.WithCancel(s.life)
	defer leave()

	newcomer := s.newUser(flvViewer, 0, 1)
	s.background.Go(func() { newcomer.run(ctx) })
	time.Sleep(5 * time.Second)

	s.mu.Lock()
	defer s.mu.Unlock()

	if !newcomer.isOnAir() {
		s.broken("law 1: without a majority, a new viewer gets %v", newcomer.cut)
	}

	return promise{pause: noPause}
}

// stepClock stamps one entry by a clock that is far ahead. From then on, all clocks are behind the log. A stream
// that ends afterwards must still give its place back.
func (s *site) stepClock(r *rand.Rand) promise {
	wrong := time.Now().Add(between(r, time.Minute, 24*time.Hour))
	entry := fsm.AppendBatch(nil, wrong, []fsm.Command{fsm.Ready{ID: "none"}})
	for _, id := range s.group.ids {
		s.group.members[id].Apply(entry, 0) // only the leader takes it
	}

	ctx, leave := context.WithTimeout(s.life, 3*time.Second)
	defer leave()

	guest := s.newUser(encoder, 98, 0)
	guest.run(ctx)

	isGone := s.await(time.Minute, func() bool {
		_, _, placed := s.anyPeer(r).balancer.Lookup(guest.stream)
		return !placed
	})
	if !isGone {
		s.violated("law 4: after a step of a clock, a stream that has ended keeps its place")
	}

	return promise{pause: noPause}
}
