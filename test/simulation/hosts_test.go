package simulation

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/netip"
	"slices"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/gate/streamkey"
)

// The pauses of promises.md, and the time that a user waits before it connects again.
const (
	powerPause  = gop + 8*time.Second + 2*time.Second
	rebootPause = gop + 4*time.Second + 2*time.Second
)

// hostDays is added to the seed of a day with whole hosts.
const hostDays = 1_000_000

func addressOf(id string) netip.Addr { return netip.AddrFrom4([4]byte{192, 0, 2, id[0]}) }

// playHostDay has the hosts of guides/hosts.md: each has a peer and a server, and one has the address that clients use.
func playHostDay(t *testing.T, seed uint64) (s *site) {
	t.Helper()

	inBubble(t, func(*testing.T) {
		s = &site{random: seededRand(hostDays + seed), began: time.Now(), limit: 40, isStated: true}
		r := s.random.forActor("site")
		hosts := pick(r, 2, 2, 3)

		s.servesAlone = hosts == 2 || chance(r, 50)
		s.net = newNetwork(s.random)
		s.group = &group{net: s.net, random: s.random, members: make(map[string]*member)}
		for i := range hosts {
			id := string(rune('a' + i))
			s.peers = append(s.peers, &sitePeer{site: s, id: id, disk: newDisk()})
			s.servers = append(s.servers, &server{host: id, isDead: true})
			s.group.ids = append(s.group.ids, id)
		}
		s.front.Store(pick(r, s.peers...))

		for i := range 4 {
			s.residents = append(s.residents, s.newUser(encoder, i, 0), s.newUser(rtmpViewer+role(i%2), i, 0))
		}

		s.operations = []operation{{name: "a host loses power", do: (*site).cutPower}, {name: "a host reboots", do: (*site).rebootHost}}
		if s.servesAlone {
			s.operations = append(s.operations,
				operation{name: "law 1: a host is cut off, and misses a revocation", do: (*site).revokeBehindPartition},
				operation{name: "law 2: crowds come to peers that are cut off", do: (*site).overloadBothSides})
		}

		s.play()
	})

	return s
}

// operateHosts carries out two operations in turn, so that the second meets what the first has left.
func (s *site) operateHosts(r *rand.Rand) {
	all := s.named(*only)

	for range min(len(all), 2) {
		o := pick(r, all...)
		time.Sleep(heartbeatInterval + time.Second)
		s.resetUsers()

		s.logf("== %s", o.name)
		promised := o.do(s, r)
		s.requireOnAir(o.name, time.Minute)
		s.requireKept(o.name, promised)
		s.requireUnited(o.name)
	}
}

// requireUnited waits until every peer would send a viewer to the server that has the encoder.
func (s *site) requireUnited(after string) {
	var problem string

	isUnited := s.await(20*time.Second, func() bool {
		for _, u := range s.residents {
			for _, p := range s.peers {
				placed, _, _ := p.run().balancer.Lookup(u.stream)
				if o := s.originOf(u.stream); o == nil || o.ID != placed.Origin || !placed.Publishing || placed.Alone {
					problem = fmt.Sprintf("%s has %+v for %s", p.id, placed, u.stream.Name)
					return false
				}
			}
		}

		return true
	})

	if !isUnited {
		s.violated("law 4: %s: %s", after, problem)
	}
}

func (s *site) otherPeer(r *rand.Rand, id string) *sitePeer {
	return pick(r, slices.DeleteFunc(slices.Clone(s.peers), func(p *sitePeer) bool { return p.id == id })...)
}

func (s *site) cutPower(r *rand.Rand) promise {
	p := pick(r, s.peers...)

	s.net.partition(s.group.ids, []string{p.id}, 3)
	p.kill()
	s.keepHostAway(r, p)

	return promise{pause: powerPause, mayCut: s.residents}
}

func (s *site) rebootHost(r *rand.Rand) promise {
	p := pick(r, s.peers...)

	p.terminate()
	s.keepHostAway(r, p)

	return promise{pause: rebootPause, mayCut: s.residents}
}

// keepHostAway stops the rest of a host whose peer has ended. It boots later, with its programs in any order.
func (s *site) keepHostAway(r *rand.Rand, p *sitePeer) {
	var o *server
	s.locked(func() { o = s.serverAt(p.id) })
	s.stopServer(o)
	s.front.CompareAndSwap(p, s.otherPeer(r, p.id))

	time.Sleep(time.Second)
	s.net.partition(s.group.ids, []string{p.id}, 3)
	time.Sleep(between(r, powerPause, 20*time.Second))

	s.net.heal()
	programs := []func(){p.start, func() { s.startServer(o.host, pick(r, o.ID, "")) }}
	for _, i := range r.Perm(len(programs)) {
		programs[i]()
		time.Sleep(between(r, 0, 3*time.Second))
	}
}

// startGuest connects a user to one peer, until ctx ends.
func (s *site) startGuest(ctx context.Context, at *sitePeer, kind role, stream int, query string) *user {
	u := s.newUser(kind, stream, int(s.guests.Add(1)))
	u.only = at
	u.query = query
	s.background.Go(func() { u.run(ctx) })

	return u
}

func (s *site) requireGuests(when string, want map[*user]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for u, isOnAir := range want {
		if u.isOnAir() != isOnAir {
			s.violated("%s: %s is on the air: %t; last cut: %v", when, u.name, !isOnAir, u.cut)
		}
	}
}

func (s *site) revokeBehindPartition(r *rand.Rand) promise {
	ctx, leave := context.WithCancel(s.life)
	defer leave()

	id, _ := s.group.leader()
	leader := s.peers[id[0]-'a']
	lonely := s.otherPeer(r, id)
	issuer := streamkey.NewIssuer(leader.run().balancer.Store())
	lock := func(stream int) (keyID, query string) {
		key, secret, _, err := issuer.Create(ctx, streamkey.Key{Stream: streamNamed(stream)})
		if err != nil {
			s.violated("create a key: %v", err)
		}

		return key.ID, "key=" + secret
	}

	keyed := 100 + int(s.guests.Load())
	open := keyed + 1
	foreign := keyed + 2
	doomed, doomedKey := lock(keyed)
	_, goodKey := lock(keyed)
	time.Sleep(time.Second)

	s.net.partition(s.group.ids, []string{lonely.id}, 3)
	lock(open)
	if _, err := issuer.Revoke(ctx, doomed); err != nil {
		s.violated("revoke a key: %v", err)
	}

	s.startGuest(ctx, lonely, encoder, keyed, "")
	s.startGuest(ctx, lonely, encoder, open, "")
	s.startGuest(ctx, leader, encoder, foreign, "")
	invited := s.startGuest(ctx, lonely, rtmpViewer, keyed, goodKey)
	revoked := s.startGuest(ctx, lonely, rtmpViewer, keyed, doomedKey)
	stranger := s.startGuest(ctx, lonely, rtmpViewer, keyed, "")
	lockedOut := s.startGuest(ctx, lonely, flvViewer, open, "")
	apart := s.startGuest(ctx, lonely, flvViewer, foreign, "")
	behind := s.startGuest(ctx, leader, rtmpViewer, keyed, goodKey)

	time.Sleep(15 * time.Second)
	s.requireGuests("alone", map[*user]bool{invited: true, revoked: true, lockedOut: true, stranger: false, apart: false})

	s.logf("heal the network")
	s.net.heal()
	time.Sleep(15 * time.Second)
	s.requireGuests("united", map[*user]bool{invited: true, revoked: false, lockedOut: false, stranger: false, apart: true, behind: true})

	return promise{pause: powerPause, mayCut: s.residents}
}

// overloadBothSides cuts only the peers off from each other, so that both sides fill the same servers.
func (s *site) overloadBothSides(r *rand.Rand) promise {
	ctx, leave := context.WithCancel(s.life)
	defer leave()

	s.serversStayReachable.Store(true)
	defer s.serversStayReachable.Store(false)

	s.net.partition(s.group.ids, []string{pick(r, s.peers...).id}, 3)
	defer s.net.heal()
	time.Sleep(between(r, time.Second, 8*time.Second)) // the crowds take another second; see "limits" in cluster.md

	for _, p := range s.peers {
		for range s.limit {
			s.startGuest(ctx, p, rtmpViewer, r.IntN(len(s.residents)/2), "")
			s.startGuest(ctx, p, encoder, 1000+r.IntN(1e6), "")
		}
	}
	time.Sleep(4 * time.Second)

	return promise{pause: noPause}
}

// reachesServer reports whether packets pass from a peer to the host of a server.
func (s *site) reachesServer(peer, host string) bool {
	return s.serversStayReachable.Load() || s.net.passes(peer, host)
}

// registrarOf returns the peer that gets a server's next heartbeat, or nil, and what that heartbeat says.
func (s *site) registrarOf(r *rand.Rand, o *server) (*run, lb.Origin) {
	if s.front.Load() == nil {
		return s.anyPeer(r), o.Origin
	}

	sent := o.Origin
	sent.IP = addressOf(o.host).String()

	return s.peers[o.host[0]-'a'].run(), sent
}
