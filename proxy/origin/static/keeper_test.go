package static_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/proxy/origin/static"
	"srsx/test/kit/grouptest"
)

// site is a leading peer with its balancer, DNS, and a second peer that is only its claims.
type site struct {
	*testing.T

	balancer *local.Balancer
	keeper   *static.Keeper

	mu      sync.Mutex
	records []string
	broken  string        // "ip4", "ip6", or "ip" for both
	refused string        // prefix of the addresses that accept nothing
	alive   bool          // the second peer
	claims  static.Claims // of the second peer; nil: no answer
}

func withSite(t *testing.T, records []string, test func(s *site)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		s := &site{T: t, records: records, refused: "none", alive: true, claims: static.Claims{}}
		s.balancer = local.New(local.Config{Peer: "p", Probe: func(ctx context.Context, o lb.Origin) error { return s.dial(ctx, o.Endpoints.RTMP[0]) }})
		defer func() { _ = s.balancer.Close() }()
		stop := s.start()
		defer stop()
		test(s)
	})
}

func (s *site) start() (stop func()) {
	keeper := static.New(static.Config{
		Balancer: s.balancer, Group: s.newGroup(), Lookup: s.lookUp, CheckPort: s.dial, CheckReplica: onlyPrivate, Log: slog.New(slog.DiscardHandler),
		CheckNotSelf: func(o lb.Origin) error {
			if o.IP == "10.0.0.99" {
				return errors.New("this peer")
			}
			return nil
		},
	})
	s.keeper = keeper
	ctx, cancel := context.WithCancel(s.Context())
	go func() { _ = keeper.Run(ctx) }()
	return cancel
}

func onlyPrivate(_ lb.OriginID, addr netip.Addr) error {
	if !addr.IsPrivate() {
		return errors.New("not allowed")
	}
	return nil
}

func (s *site) set(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
}

func (s *site) publish(records ...string) { s.set(func() { s.records = records }) }

func (s *site) lookUp(_ context.Context, network, _ string) (found []netip.Addr, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.broken != "" && strings.HasPrefix(network, s.broken) {
		return nil, &net.DNSError{Err: "server misbehaving", IsTemporary: true}
	}
	slices.Reverse(s.records)
	for _, text := range s.records {
		if addr := netip.MustParseAddr(text); addr.Is4() == (network == "ip4") {
			found = append(found, addr)
		}
	}
	if found == nil {
		return nil, &net.DNSError{Err: "no such host", IsNotFound: true}
	}
	return found, nil
}

func (s *site) dial(_ context.Context, endpoint string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if strings.HasPrefix(endpoint, s.refused) {
		return errors.New("connection refused")
	}
	return nil
}

// newGroup returns a group with one other peer.
func (s *site) newGroup() *group.Group {
	backend := grouptest.Backend("self", map[string]grouptest.Peer{"other": s.answer})
	backend.Known = func() []group.Member {
		s.mu.Lock()
		defer s.mu.Unlock()

		if s.alive {
			return []group.Member{{Name: "other", State: group.Alive}}
		}
		return []group.Member{{Name: "other", State: group.Failed}}
	}

	g := group.New("self", "self")
	g.Connect(backend)

	return g
}

func (s *site) answer([]byte) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.claims == nil {
		return nil, nil
	}
	return json.Marshal(s.claims)
}

func entry(id lb.OriginID, host string) lb.Registration {
	return lb.Registration{Replace: true, Origin: lb.Origin{
		ID: id, Incarnation: lb.Incarnation{Server: string(id), Service: "static"}, IP: host, Static: true, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{host + ":1935"}, SRT: []string{"udp://" + host + ":10080"}},
	}}
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *site) apply(list ...lb.Registration) {
	s.Helper()
	s.must(s.keeper.Apply(s.Context(), list))
}

// requireAfter checks the origins after some time. Each is "ID ENDPOINT STATE".
func (s *site) requireAfter(d time.Duration, want ...string) {
	s.Helper()
	time.Sleep(d)
	synctest.Wait()
	var got []string
	for _, o := range s.balancer.Origins() {
		got = append(got, fmt.Sprintf("%s %s %s", o.ID, o.Endpoints.RTMP[0], o.State))
	}
	if !slices.Equal(got, want) {
		s.Fatalf("origins = %q; want %q", got, want)
	}
}

// publishStream holds a stream whose encoder never feeds another origin.
func (s *site) publishStream() lb.Lease {
	s.Helper()
	lease, err := s.balancer.Acquire(s.Context(), lb.Want{Stream: lb.Stream{VHost: "v", App: "a", Name: "s"}, Publish: true, Movable: true})
	s.must(err)
	return lease
}

const soon = 10 * time.Second

func TestNameFollowsItsReplicas(t *testing.T) {
	withSite(t, []string{"10.0.0.2"}, func(s *site) {
		s.apply(entry("srs", "srs.test"))
		s.requireAfter(0, "srs srs.test:1935 up")
		lease := s.publishStream()

		s.publish("10.0.0.1", "10.0.0.2", "10.0.0.99", "192.0.2.1")
		both := []string{"srs 10.0.0.2:1935 up", "srs@10.0.0.1 10.0.0.1:1935 up"}
		s.requireAfter(soon, both...)
		p, o, _ := s.balancer.Lookup(lease.Placement.Stream)
		if p.Generation != lease.Placement.Generation || o.Endpoints.SRT[0] != "udp://10.0.0.2:10080" || o.DeviceID != "srs" {
			s.Errorf("the stream has %+v on %+v; want it untouched on the first replica", p, o)
		}

		// A replica that leaves DNS keeps its stream until that has moved, and its drain ends if it returns.
		s.publish("10.0.0.1")
		s.requireAfter(soon, "srs 10.0.0.2:1935 draining", both[1])
		s.publish("10.0.0.1", "10.0.0.2")
		s.requireAfter(soon, both...)
		s.balancer.Release(lease)
		s.publish("10.0.0.1")
		s.requireAfter(time.Minute, both[1])

		s.apply()
		s.requireAfter(0)
	})
}

func TestFailedLookupRemovesNothing(t *testing.T) {
	withSite(t, []string{"10.0.0.1", "10.0.0.2", "fd00::1", "fd00::2"}, func(s *site) {
		s.apply(entry("srs", "srs.test"))
		both := []string{"srs@10.0.0.1 10.0.0.1:1935 up", "srs@10.0.0.2 10.0.0.2:1935 up"}
		for _, broken := range []string{"", "ip4", "ip6", "ip"} {
			s.set(func() { s.broken = broken })
			s.requireAfter(time.Minute, both...)
			if failures := s.keeper.Failures(); (broken == "" && len(failures) > 0) || (broken == "ip" && len(failures) != 1) {
				s.Errorf("with %q broken, doctor gets %q", broken, failures)
			}
		}
		s.set(func() { s.broken = "" })
		s.publish()
		s.requireAfter(time.Minute, both...)

		// Nor for a peer that starts without DNS.
		second := static.New(static.Config{
			Balancer: s.balancer, Group: s.newGroup(), Lookup: s.lookUp, CheckReplica: onlyPrivate, CheckNotSelf: func(lb.Origin) error { return nil },
		})
		s.must(second.Apply(s.Context(), []lb.Registration{entry("srs", "srs.test")}))
		s.requireAfter(0, both...)
		if claims := second.Claims()["srs"]; len(claims) != 2 {
			s.Errorf("it claims %v; want both replicas", claims)
		}
	})
}

func TestServerWithTwoFamiliesCountsOnce(t *testing.T) {
	withSite(t, []string{"10.0.0.1", "fd00::1"}, func(s *site) {
		s.apply(entry("srs", "srs.test"))
		s.requireAfter(soon, "srs srs.test:1935 up")
		s.set(func() { s.refused = "10." })
		s.publish("10.0.0.1", "fd00::1", "10.0.0.2", "fd00::2")
		s.requireAfter(soon, "srs [fd00::1]:1935 up", "srs@fd00::2 [fd00::2]:1935 up")
	})
}

func TestReplicaReturnsWithItsDrainAndWeight(t *testing.T) {
	withSite(t, []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}, func(s *site) {
		s.apply(entry("srs", "srs.test"))
		s.must(s.balancer.Drain(s.Context(), "srs@10.0.0.2", time.Time{}))
		s.must(s.balancer.SetWeight(s.Context(), "srs@10.0.0.3", 7))
		s.publish("10.0.0.1")
		s.requireAfter(soon, "srs@10.0.0.1 10.0.0.1:1935 up")
		s.publish("10.0.0.1", "10.0.0.2", "10.0.0.3")
		s.requireAfter(soon, "srs@10.0.0.1 10.0.0.1:1935 up", "srs@10.0.0.2 10.0.0.2:1935 draining", "srs@10.0.0.3 10.0.0.3:1935 up")
		if o, _ := s.balancer.Origin("srs@10.0.0.3"); o.Weight != 7 {
			s.Errorf("weight = %d; want 7", o.Weight)
		}
	})
}

func TestOriginStaysWhileAnyPeerMayWantIt(t *testing.T) {
	own := "a 10.0.0.1:1935 up"
	foreign := "b 10.0.0.2:1935 up"
	for name, c := range map[string]struct {
		claims    static.Claims
		alive     bool
		soon, end []string
	}{
		"no peer has it":      {static.Claims{}, true, []string{own}, []string{own}},
		"the other has it":    {static.Claims{"b": {"b"}}, true, []string{own, foreign}, []string{own, foreign}},
		"the other is silent": {nil, true, []string{own, foreign}, []string{own, foreign}},
		"the other is off":    {nil, false, []string{own, foreign}, []string{own}},
	} {
		t.Run(name, func(t *testing.T) {
			withSite(t, nil, func(s *site) {
				s.must(s.balancer.Register(s.Context(), entry("b", "10.0.0.2"))) // before a restart
				s.set(func() {
					s.claims = c.claims
					s.alive = c.alive
				})
				s.requireAfter(soon, foreign) // this peer does not know its own list yet
				s.apply(entry("a", "10.0.0.1"))
				s.requireAfter(soon, c.soon...)
				s.requireAfter(3*time.Minute, c.end...)
			})
		})
	}
}

func TestPeersWithDifferentAnswersFromDNSDoNotFight(t *testing.T) {
	withSite(t, []string{"10.0.0.1", "10.0.0.2"}, func(s *site) {
		s.apply(entry("srs", "srs.test"))
		s.set(func() { s.claims = s.keeper.Claims() })
		s.publish("10.0.0.1")
		s.requireAfter(time.Minute, "srs@10.0.0.1 10.0.0.1:1935 up", "srs@10.0.0.2 10.0.0.2:1935 up")
	})
}

func TestRemovedOriginStaysAwayUntilItsEntryChanges(t *testing.T) {
	withSite(t, nil, func(s *site) {
		s.apply(entry("a", "10.0.0.1"))
		s.must(s.balancer.Remove(s.Context(), "a"))
		s.apply(entry("a", "10.0.0.1"))
		s.requireAfter(time.Minute)
		s.apply(entry("a", "10.0.0.2"))
		s.requireAfter(0, "a 10.0.0.2:1935 up")
	})
}

func TestViewersReachTheServerThatHasLostItsName(t *testing.T) {
	for refused, want := range map[string]string{"none": "10.0.0.1:1935", "10.0.0.1": "media:1935"} {
		withSite(t, []string{"10.0.0.1"}, func(s *site) {
			s.apply(entry("srs", "media"))
			cam := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
			_, err := s.balancer.Acquire(s.Context(), lb.Want{Stream: cam, Publish: true, Movable: true})
			s.must(err)

			s.set(func() { s.refused = refused })
			s.publish("10.0.0.2")
			time.Sleep(4 * time.Second)

			if _, o, _ := s.balancer.Lookup(cam); o.Endpoints.RTMP[0] != want {
				s.Errorf("viewers go to %s; want %s", o.Endpoints.RTMP[0], want)
			}

			time.Sleep(10 * time.Second)

			p, _, _ := s.balancer.Lookup(cam)
			if moves := p.StateOn("srs@10.0.0.2") == lb.Joining; moves != (refused == "none") {
				s.Errorf("placement = %+v; want a move only from a server that still runs", p)
			}
		})
	}
}

func TestOriginKeepsItsTLSUntilItIsRemoved(t *testing.T) {
	withSite(t, []string{"10.0.0.1", "10.0.0.2"}, func(s *site) {
		plain := entry("srs", "srs.test")
		encrypted := plain
		encrypted.Origin.Endpoints = lb.Endpoints{RTMP: []string{"srs.test:1936+tls"}}
		both := []string{"srs@10.0.0.1 10.0.0.1:1936+tls=srs.test up", "srs@10.0.0.2 10.0.0.2:1936+tls=srs.test up"}

		s.apply(encrypted)
		s.requireAfter(0, both...)

		// Another peer registers its plain entry.
		other := entry("srs", "10.0.0.1")
		other.Origin.ID = "srs@10.0.0.1"
		s.must(s.balancer.Register(s.Context(), other))
		s.requireAfter(0, both...)

		s.apply(plain)
		s.requireAfter(time.Minute, both...)
		if got := s.keeper.Overruled(); !slices.Equal(got, []lb.OriginID{"srs"}) {
			s.Errorf("overruled = %q; want the entry without TLS", got)
		}

		for _, o := range s.balancer.Origins() {
			s.must(s.balancer.Remove(s.Context(), o.ID))
		}
		s.requireAfter(soon, "srs@10.0.0.1 10.0.0.1:1935 up", "srs@10.0.0.2 10.0.0.2:1935 up")
	})
}
