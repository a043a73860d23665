package simulation

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	peergroup "srsx/lb/group"
	"srsx/proxy/origin/static"
	"srsx/test/kit/grouptest"
)

// service is a static origin whose name has one address for each replica. Every peer of a [fleet] follows it.
type service struct {
	*fleet

	keepers []*static.Keeper // by peer

	mu      sync.Mutex // guards what follows
	records []netip.Addr
	former  []netip.Addr // what caches still answer
	changed time.Time
	broken  bool // DNS does not answer
}

func newService(f *fleet, records []netip.Addr) *service {
	s := &service{fleet: f, records: records}
	answers := make(map[string]grouptest.Peer)
	for i, p := range f.peers {
		cached := cacheTime(i)
		s.keepers = append(s.keepers, static.New(static.Config{
			Balancer: p.balancer, Group: s.groupOf(p, answers), Log: slog.New(slog.DiscardHandler),
			Lookup:       func(_ context.Context, network, _ string) ([]netip.Addr, error) { return s.lookUp(network, cached) },
			CheckNotSelf: func(lb.Origin) error { return nil },
			CheckReplica: func(lb.OriginID, netip.Addr) error { return nil },
			CheckPort:    func(context.Context, string) error { return nil },
		}))
	}
	entry := lb.Registration{Replace: true, Origin: lb.Origin{
		ID: "srs", Incarnation: lb.Incarnation{Server: "srs", Service: "static"}, IP: "srs.test", Static: true,
		Weight: lb.DefaultWeight, Endpoints: lb.Endpoints{RTMP: []string{"srs.test:1935"}},
	}}
	var running sync.WaitGroup
	f.t.Cleanup(func() { f.each(func(_ int, p *fleetPeer) { p.stop() }); running.Wait() })
	for i, keeper := range s.keepers {
		err := keeper.Apply(f.t.Context(), []lb.Registration{entry})
		if err != nil {
			f.t.Fatal(err)
		}
		running.Go(func() { _ = keeper.Run(f.peers[i].life) })
	}
	return s
}

// cacheTime is how late a peer sees a change in DNS.
func cacheTime(peer int) time.Duration { return time.Duration(peer) * 2 * time.Second }

// lookUp answers a peer that sees a change only after the time cached.
func (s *service) lookUp(network string, cached time.Duration) ([]netip.Addr, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.broken:
		return nil, &net.DNSError{Err: "server misbehaving", IsTemporary: true}
	case network == "ip6":
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	case time.Since(s.changed) < cached:
		return slices.Clone(s.former), nil
	default:
		return slices.Clone(s.records), nil
	}
}

// groupOf returns the group of a peer's keeper, and adds it to the answers of all.
func (s *service) groupOf(p *fleetPeer, answers map[string]grouptest.Peer) *peergroup.Group {
	backend := grouptest.Backend(p.id, answers)
	backend.Known = func() (members []peergroup.Member) {
		for _, other := range s.peers {
			m := peergroup.Member{Name: other.id, State: peergroup.Alive}
			if other.life.Err() != nil {
				m.State = peergroup.Failed
			}
			members = append(members, m)
		}
		return members
	}

	g := peergroup.New(p.id, p.id)
	g.Connect(backend)
	answers[p.id] = func(question []byte) ([]byte, error) {
		if err := p.life.Err(); err != nil {
			return nil, err
		}
		return g.Answer(question)
	}

	return g
}

func (s *service) scaleTo(records []netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.former = s.records
	s.records = records
	s.changed = time.Now()
}

func (s *service) setBroken(broken bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.broken = broken
}

// requireOrigins checks that the origins are exactly the replicas, and that all are up.
func (s *service) requireOrigins(replicas []netip.Addr) {
	s.t.Helper()
	var got, want []string
	for _, o := range s.leader().balancer.Origins() {
		got = append(got, o.Endpoints.RTMP[0]+" "+o.State.String())
	}
	for _, addr := range replicas {
		want = append(want, addr.String()+":1935 up")
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		s.t.Fatalf("origins = %q; want %q", got, want)
	}
}

func TestStreamsFollowReplicasThatComeAndGo(t *testing.T) {
	const rounds, settle = 8, 2 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		r := rand.New(rand.NewPCG(*first, 0))
		latest := netip.MustParseAddr("192.0.2.2")
		replicas := []netip.Addr{latest.Prev(), latest}
		f := startFleet(t, fleetVoters, 2*time.Millisecond, 5)
		s := newService(f, replicas)
		a := newAudience(f, nil)
		a.start(20, a.anyPeer)
		for round := range rounds {
			replicas = slices.Clone(replicas[1+r.IntN(len(replicas)):]) // the oldest leave, or all
			for range 2 + r.IntN(3) {
				latest = latest.Next()
				replicas = append(replicas, latest)
			}
			s.scaleTo(replicas)
			if round%2 == 1 {
				time.Sleep(between(r, 0, 10*time.Second))
				err := s.leader().node.TransferLeadership(t.Context(), "")
				if err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(settle)
			s.requireOrigins(replicas)
			s.setBroken(true)
			time.Sleep(settle)
			s.requireOrigins(replicas)
			s.setBroken(false)
		}
		if moves := a.moves(); moves < len(a.shows) { // it fails the test for a client that was cut
			t.Errorf("%d moves; want every stream to have left the first replicas", moves)
		}
	})
}
