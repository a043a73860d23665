package simulation

import (
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"srsx/lb"
)

// uselessOperations leave origins and leaders alive, but useless.
func uselessOperations() []operation {
	return []operation{
		{"law 5: an origin refuses every encoder", (*site).refuseEncoders, true},
		{"law 5: a port goes silent", (*site).silencePort, true},
		{"law 1: a port goes silent at all origins", (*site).silenceAllPorts, true},
		{"law 2: one origin is back before the others", (*site).returnOneOriginFirst, true},
		{"encoders have wrong keys", (*site).sendWrongKeys, false},
		{"law 5: a peer loses large packets", (*site).narrowPeer, false},
		{"law 1: all peers are slow", (*site).slowAllPeers, false},
		{"law 5: an origin only sends heartbeats", (*site).wedgeOrigin, true},
		{"law 2: FLV viewers come before their encoders", (*site).sendEarlyViewers, true},
		{"busy origins take over", (*site).failOverToBusyOrigins, true},
	}
}

// wedgeOrigin is an SRS that has passed max_connections at each port.
func (s *site) wedgeOrigin(r *rand.Rand) promise {
	o := pick(r, s.running()...)
	s.locked(func() { o.isWedged = true })
	defer s.locked(func() { o.isWedged = false })

	s.background.Go(func() { s.stall([]*server{o}, 40*time.Second) })
	wasDown := false
	isBack := s.await(39*time.Second, func() bool {
		at := s.anyPeer(r)
		if at == nil {
			return false
		}

		status, _ := at.balancer.Origin(o.ID)
		defer func() { wasDown = wasDown || status.State == lb.Down }()

		return wasDown && status.State == lb.Up
	})
	if isBack {
		s.broken("law 5: %s answers nothing, and its heartbeat has brought it up", o.ID)
	}
	time.Sleep(2 * time.Second)

	return promise{pause: hangPause}
}

// sendEarlyViewers fills the origins with viewers that each need an announcement.
func (s *site) sendEarlyViewers(*rand.Rand) promise {
	var viewers []*user
	for i := range min(s.limit, 20) * len(s.running()) {
		viewers = append(viewers, s.newUser(flvViewer, 300+i, 0))
	}

	defer s.startUsers(viewers...)()
	time.Sleep(4 * time.Second)

	return promise{pause: noPause}
}

// failOverToBusyOrigins lets an origin crash while the others do not run, for less time than a check allows them.
func (s *site) failOverToBusyOrigins(r *rand.Rand) promise {
	all := s.running()
	lost := pick(r, all...)
	busy := between(r, 1100*time.Millisecond, 1600*time.Millisecond)

	defer s.startUsers(s.newUser(flvViewer, 400, 0), s.newUser(flvViewer, 401, 0))() // they come before an encoder
	time.Sleep(time.Second)

	s.background.Go(func() { s.stall(slices.DeleteFunc(all, func(o *server) bool { return o == lost }), busy) })
	time.Sleep(time.Millisecond)
	s.stopServer(lost)
	time.Sleep(busy + 3*time.Second)
	s.startServer(lost.host, lost.ID)

	return promise{pause: busy + crashPause}
}

// startUsers runs some further users until leave is called.
func (s *site) startUsers(users ...*user) (leave func()) {
	ctx, leave := context.WithCancel(s.life)
	for _, u := range users {
		s.background.Go(func() { u.run(ctx) })
	}

	return leave
}

func (s *site) awaitOnAir(limit time.Duration, users ...*user) bool {
	return s.await(limit, func() (areOnAir bool) {
		s.locked(func() { areOnAir = !slices.ContainsFunc(users, func(u *user) bool { return !u.isOnAir() }) })
		return areOnAir
	})
}

// refuseEncoders adds an empty origin, which attracts new streams. An encoder is refused once, whichever peer it asks.
func (s *site) refuseEncoders(r *rand.Rand) promise {
	s.startServer("", "")
	all := s.running()
	broken := all[len(all)-1]

	s.locked(func() { broken.isRefusing = true })
	defer s.locked(func() { broken.isRefusing = false })
	time.Sleep(between(r, time.Second, 30*time.Second))

	newcomers := []*user{s.newUser(encoder, 90, 0), s.newUser(encoder, 91, 0), s.newUser(flvViewer, 90, 0)}
	defer s.startUsers(newcomers...)()

	if !s.awaitOnAir(7*time.Second, newcomers...) {
		s.broken("law 5: new encoders keep returning to %s, which refuses them", broken.ID)
	}

	return promise{pause: noPause}
}

func (s *site) sendWrongKeys(r *rand.Rand) promise {
	var strangers []*user
	for i := range 4 {
		u := s.newUser(encoder, pick(r, 80+i, i), 1) // some name a stream that is on the air
		u.hasWrongKey = true
		strangers = append(strangers, u)
	}
	defer s.startUsers(strangers...)()

	isEjected := s.await(15*time.Second, func() bool {
		at := s.anyPeer(r)
		return at != nil && len(at.router.Ejected()) > 0
	})
	if isEjected {
		s.broken("wrong keys have ejected an origin")
	}

	return promise{pause: noPause}
}

func (s *site) silence(port string, length time.Duration, servers ...*server) {
	set := func(port string) {
		for _, o := range servers {
			o.silentPort = port
		}
		s.deliverDelayed()
	}

	s.locked(func() { set(port) })
	time.Sleep(length)
	s.locked(func() { set("") })
	s.logf("port %s works again", port)
}

// silencePort has the promise of an origin that hangs as a whole.
func (s *site) silencePort(r *rand.Rand) promise {
	s.silence(pick(r, rtmpPort, httpPort), between(r, time.Second, 25*time.Second), pick(r, s.running()...))

	return promise{pause: hangPause}
}

// silenceAllPorts is a wrong rule in a firewall. No origin is better than another, so RTMP must not notice it.
func (s *site) silenceAllPorts(r *rand.Rand) promise {
	s.silence(httpPort, between(r, 5*time.Second, 20*time.Second), s.running()...)

	return promise{pause: noPause, except: slices.DeleteFunc(slices.Clone(s.residents), func(u *user) bool { return u.role != flvViewer })}
}

// returnOneOriginFirst restarts all origins under streams that have no viewers yet. Each must then get one at once.
func (s *site) returnOneOriginFirst(r *rand.Rand) promise {
	began := time.Now()

	var encoders, viewers []*user
	for i := range min(s.limit, 20) / 2 {
		encoders = append(encoders, s.newUser(encoder, 200+i, 0))
		viewers = append(viewers, s.newUser(rtmpViewer, 200+i, 0))
	}

	for range 2 { // room for the further streams
		s.startServer("", "")
	}
	all := s.running()
	defer s.startUsers(encoders...)()
	s.awaitOnAir(10*time.Second, encoders...)

	for _, o := range all {
		s.stopServer(o)
	}
	for i, o := range all {
		s.startServer(o.host, pick(r, o.ID, ""))
		if i == 0 {
			time.Sleep(between(r, time.Second, pick(r, 5*time.Second, 20*time.Second)))
		}
	}
	time.Sleep(25 * time.Second)

	viewer := pick(r, viewers...)
	defer s.startUsers(viewer)()

	isOnAir := s.awaitOnAir(4*time.Second, viewer)
	s.locked(func() {
		if !isOnAir || viewer.cut != nil {
			s.broken("law 2: beside origins with room, %s gets %v", viewer.name, viewer.cut)
		}
	})

	return promise{pause: time.Since(began), mayCut: s.residents}
}

// narrowPeer lowers the MTU at one peer, so that heartbeats pass and entries do not. The others must place new streams.
func (s *site) narrowPeer(r *rand.Rand) promise {
	const heartbeatSize = 150

	leader, term := s.group.leader()
	narrow := pick(r, leader, leader, pick(r, s.group.ids...))
	s.net.narrow(narrow, heartbeatSize)
	defer s.net.narrow(narrow, 0)

	newcomer := s.newUser(encoder, 92, 0)
	newcomer.shuns = narrow
	if len(s.peers) == 1 {
		newcomer.shuns = ""
	}
	defer s.startUsers(newcomer)()

	if !s.awaitOnAir(15*time.Second, newcomer) {
		s.broken("law 5: %s loses large packets, and the majority places no stream", narrow)
	}

	time.Sleep(10 * time.Second)
	if _, now := s.group.leader(); now > term+1 || (narrow != leader && now != term) {
		s.broken("%s loses large packets and %s has led, which has cost %d elections", narrow, leader, now-term)
	}

	return promise{pause: noPause}
}

func (s *site) slowAllPeers(r *rand.Rand) promise {
	_, term := s.group.leader()
	s.net.delayAll(between(r, 150*time.Millisecond, 300*time.Millisecond))
	defer s.net.delayAll(0)

	defer s.startUsers(s.newUser(encoder, 93, 0), s.newUser(encoder, 94, 0))()
	time.Sleep(15 * time.Second)

	if _, now := s.group.leader(); now != term {
		s.broken("law 1: all peers are equally slow, and the leader has changed")
	}

	return promise{pause: noPause}
}
