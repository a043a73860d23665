package gate_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

func room() lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "room"} }

// gossipTime is how long a fleet takes to miss a member.
const gossipTime = 6 * time.Second

// fleet has the members a, b and c. They share their placements even across a partition, but not their rows.
type fleet struct {
	t       *testing.T
	log     lb.Balancer
	store   lb.Store
	issuer  *streamkey.Issuer
	a, b, c *peer

	hasRedis  atomic.Bool // a peer that is cut off still lists the others as alive
	hook      hook
	publisher atomic.Pointer[string] // the origin's ID of it; nil: the origin has no API
	questions atomic.Int64           // between peers
}

type peer struct {
	*routing.Router

	fleet *fleet
	name  string
	guard *access.Guard
	shows *show.Register
	group *group.Group
	cut   atomic.Pointer[partition] // nil while it reaches the others
}

// partition is what a peer had when it was cut off.
type partition struct {
	since  time.Time
	tables lb.Tables
}

// withFleet runs a test in which viewers need a signature or the key "k", and encoders the key "anna" or "bella".
func withFleet(t *testing.T, change func(*fleet, *routing.Config), test func(*fleet)) {
	t.Helper()

	synctest.Test(t, func(t *testing.T) {
		store := shared.New(shared.Config{Schema: slices.Concat(show.Tables(), streamkey.Tables())})
		log := local.New(local.Config{Peer: "log", TTL: time.Hour, Store: store, Probe: func(context.Context, lb.Origin) error { return nil }})
		t.Cleanup(func() {
			time.Sleep(time.Minute) // for the last checks
			_ = log.Close()
		})

		err := log.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("x", "x:1935", "")})
		if err != nil {
			t.Fatal(err)
		}

		f := &fleet{t: t, log: log, store: store, issuer: streamkey.NewIssuer(store)}
		f.a = f.newPeer("a", change)
		f.b = f.newPeer("b", change)
		f.c = f.newPeer("c", change)

		for _, p := range f.peers() {
			go p.Run(t.Context()) //nolint:errcheck // it returns nil
		}
		time.Sleep(time.Minute)

		test(f)
	})
}

func (f *fleet) peers() []*peer { return []*peer{f.a, f.b, f.c} }

func rules() access.Config {
	return access.Config{
		Publish:   []access.Rule{{Keys: []string{"anna", "bella"}}},
		Play:      []access.Rule{{Keys: []string{"k"}, Secrets: []string{"secret"}}},
		Reconnect: 2 * time.Minute,
	}
}

func (f *fleet) newPeer(name string, change func(*fleet, *routing.Config)) *peer {
	p := &peer{fleet: f, name: name, group: group.New(name, name)}
	p.group.Connect(group.Backend{AskPeer: p.ask, Live: p.live, Known: p.known, Barrier: func(context.Context) error { return p.reachLog() }})

	p.shows = show.NewRegister(storeAt{f.store, p}, allGuarded{}, slog.New(slog.DiscardHandler))
	p.guard = access.New(rules(), access.Peers{
		StreamKeys: f.issuer.Keys, ShowBegan: func(s lb.Stream) time.Time { return p.shows.Latest(s).Began },
	})

	config := routing.Config{
		Group: p.group, Shows: p.shows, Access: p.guard, PublisherGrace: 5 * time.Second, PublishersAt: f.publishersAt,
		Dial: func(context.Context, string, string) (net.Conn, error) { return nil, proxy.ErrUnreachable },
	}
	if change != nil {
		change(f, &config)
	}

	p.Router = routing.New(balancerAt{f.log, p}, config)

	return p
}

func (f *fleet) publishersAt(context.Context, lb.Origin) (map[lb.Stream]string, error) {
	if id := f.publisher.Load(); id != nil {
		return map[lb.Stream]string{room(): *id}, nil
	}

	return nil, errors.ErrUnsupported
}

func (p *peer) cutOff() { p.cut.Store(&partition{time.Now(), p.fleet.store.Tables()}) }

func (p *peer) reachLog() error {
	if p.cut.Load() != nil {
		return lb.ErrUndecided
	}

	return nil
}

func (p *peer) ask(ctx context.Context, id string, message []byte) ([]byte, error) {
	p.fleet.questions.Add(1)

	for { // as TCP does, it tries until the line is back
		for _, other := range p.fleet.peers() {
			if other.name == id && other.cut.Load() == nil && p.cut.Load() == nil {
				return other.group.AnswerWithin(ctx, message)
			}
		}

		if !jobs.Sleep(ctx, 70*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
}

func (p *peer) known() (members []group.Member) {
	isMissed := func(other *peer) bool {
		cut := other.cut.Load()
		return cut != nil && time.Since(cut.since) > gossipTime
	}

	for _, other := range p.fleet.peers() {
		member := group.Member{ID: other.name, Name: other.name, State: group.Alive}
		isBlind := p.fleet.hasRedis.Load() && p.cut.Load() != nil
		if other != p && !isBlind && (isMissed(other) || isMissed(p)) {
			member.State = group.Failed
		}

		members = append(members, member)
	}

	return members
}

func (p *peer) live() []group.Member {
	return slices.DeleteFunc(p.known(), func(m group.Member) bool { return m.Name == p.name || m.State != group.Alive })
}

type balancerAt struct {
	lb.Balancer

	peer *peer
}

func (b balancerAt) Decisive() error { return b.peer.reachLog() }

type storeAt struct {
	lb.Store

	peer *peer
}

func (s storeAt) Tables() lb.Tables {
	if cut := s.peer.cut.Load(); cut != nil {
		return cut.tables
	}

	return s.Store.Tables()
}

func (s storeAt) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	err := s.peer.reachLog()
	if err != nil {
		return err
	}

	return s.Store.WriteItems(ctx, writes...)
}

type allGuarded struct{}

func (allGuarded) IsGuarded(lb.Stream) bool { return true }

// hook admits the viewers whose query is in tokens.
type hook struct {
	tokens sync.Map
	calls  atomic.Int64
}

func (*hook) Decides(publish bool) bool { return !publish }

func (h *hook) Admit(_ context.Context, _ uint64, r proxy.Request) (bool, error) {
	if r.Publish {
		return false, nil
	}

	h.calls.Add(1)

	if _, isValid := h.tokens.Load(r.Query); !isValid {
		return false, proxy.ErrForbidden
	}

	return true, nil
}

func (*hook) Left(uint64, proxy.Request, proxy.Usage) {}

// open connects a client, which leaves when its session is canceled.
func (p *peer) open(req proxy.Request) (proxy.Session, error) {
	req.Stream = room()
	req.Protocol = lb.RTMP
	req.Kind = "rtmp"
	req.Movable = true
	if !req.Client.IsValid() {
		req.Client = netip.MustParseAddrPort("10.0.0.1:1")
	}

	s, err := p.Open(p.fleet.t.Context(), req)
	if err == nil {
		context.AfterFunc(s.Context(), func() { s.End(nil) })
	}

	return s, err
}

// watch connects a guest that has got media.
func (p *peer) watch(query string) proxy.Session {
	p.fleet.t.Helper()

	s, err := p.open(proxy.Request{Query: query})
	p.fleet.require("a guest at "+p.name, err, nil)
	s.Count(0, 1<<20)

	return s
}

// perform connects an encoder that keeps sending.
func (p *peer) perform(query string) proxy.Session {
	p.fleet.t.Helper()

	s, err := p.open(proxy.Request{Query: query, Publish: true})
	p.fleet.require("an encoder at "+p.name, err, nil)
	s.Count(1000, 0)

	go func() {
		for jobs.Sleep(s.Context(), 40*time.Millisecond) {
			s.Count(1000, 0)
		}
	}()

	return s
}

func (f *fleet) ticket(valid time.Duration) string {
	query, _ := f.a.guard.Sign(room(), false, time.Now().Add(valid))

	return query
}

func (f *fleet) require(what string, got, want error) {
	f.t.Helper()

	if !errors.Is(got, want) {
		f.t.Fatalf("%s: %v; want %v", what, got, want)
	}
}

// requireEnd checks why a session has ended. nil means that it is open.
func (f *fleet) requireEnd(what string, s proxy.Session, want error) {
	f.t.Helper()
	f.require(what, context.Cause(s.Context()), want)
}

func (p *peer) latest() show.ID { return p.shows.Latest(room()).ID }
