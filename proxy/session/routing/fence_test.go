package routing_test

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/lb/shared"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/show"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/session/routing"
	"srsx/test/kit/routertest"
)

func withFailedMember() []group.Member {
	return []group.Member{{ID: "p", Name: "p", State: group.Alive}, {ID: "q", Name: "q", State: group.Failed}}
}

// cutOffPeer has the viewers of a guarded show, whose encoder is at another member.
type cutOffPeer struct {
	lb.Balancer

	hasSilentAPI atomic.Bool
	placeTime    atomic.Int64 // a time.Duration

	hasLostLog atomic.Bool
	worksAlone atomic.Bool
	publisher  atomic.Pointer[string] // at the origin; nil: its API fails
	router     *routing.Router
	shows      *show.Register
	group      *group.Group
	guard      *access.Guard
	lease      lb.Lease // of the encoder
	issuer     *streamkey.Issuer
	encoderKey string        // empty: the stream is not locked
	lastChecks time.Duration // how long the end of the test waits for them
}

func (p *cutOffPeer) Decisive() error {
	if p.worksAlone.Load() {
		return errors.Join(lb.ErrUndecided, lb.ErrAlone)
	}
	if p.hasLostLog.Load() {
		return lb.ErrUndecided
	}

	return nil
}

func (p *cutOffPeer) Acquire(ctx context.Context, w lb.Want) (lb.Lease, error) {
	time.Sleep(time.Duration(p.placeTime.Load()))

	return p.Balancer.Acquire(ctx, w)
}

func (p *cutOffPeer) list(ctx context.Context, _ lb.Origin) (map[lb.Stream]string, error) {
	if p.hasSilentAPI.Load() {
		<-ctx.Done()
		return nil, ctx.Err()
	}

	if id := p.publisher.Load(); id != nil {
		return map[lb.Stream]string{stream: *id}, nil
	}

	return nil, proxy.ErrUnreachable
}

func startCutOffPeer(t *testing.T, config routing.Config) *cutOffPeer {
	t.Helper()

	p := newCutOffPeer(t, config)
	go p.router.Run(t.Context()) //nolint:errcheck // it returns nil
	time.Sleep(time.Minute)

	return p
}

// newCutOffPeer returns a peer whose store takes no row.
func newCutOffPeer(t *testing.T, config routing.Config) *cutOffPeer {
	t.Helper()

	return newPeerOn(t, shared.New(shared.Config{}), config)
}

func newPeerOn(t *testing.T, store lb.Store, config routing.Config) *cutOffPeer {
	t.Helper()

	p := newPeerWithoutShows(t, store, config)
	p.shows.Begin(t.Context(), stream, "")

	return p
}

func newPeerWithoutShows(t *testing.T, store lb.Store, config routing.Config) *cutOffPeer {
	t.Helper()

	balancer := local.New(local.Config{Peer: "p", TTL: time.Hour, Probe: alwaysUp})
	p := &cutOffPeer{Balancer: balancer, issuer: streamkey.NewIssuer(balancer.Store()), lastChecks: time.Minute}
	t.Cleanup(func() {
		time.Sleep(p.lastChecks)
		_ = p.Close()
	})
	p.publisher.Store(new("first"))

	_ = p.Register(t.Context(), lb.Registration{Origin: routertest.StaticOrigin("x", "127.0.0.1:1", "")})
	lease, err := p.Acquire(t.Context(), lb.Want{Stream: stream, Protocol: lb.RTMP, Publish: true})
	if err != nil {
		t.Fatal(err)
	}

	config.Group = group.New("p", "p")
	config.Group.Connect(group.Backend{Known: withFailedMember})
	config.Access = access.New(access.Config{Play: []access.Rule{{Keys: []string{"k"}}}}, access.Peers{StreamKeys: p.issuer.Keys})
	config.Shows = show.NewRegister(store, config.Group, allGuarded{}, slog.New(slog.DiscardHandler))
	config.PublishersAt = p.list

	p.shows = config.Shows
	p.group = config.Group
	p.guard = config.Access
	p.lease = lease
	p.router = routing.New(p, config)

	return p
}

// newEncoderKey adds a stream key, which open then gives to encoders.
func (p *cutOffPeer) newEncoderKey(t *testing.T) {
	t.Helper()

	_, secret, _, err := p.issuer.Create(t.Context(), streamkey.Key{Stream: stream, Publish: true})
	requireErr(t, "a stream key", err, nil)

	p.encoderKey = secret
}

// newPerformer also makes the holder of that key the encoder of the latest show.
func (p *cutOffPeer) newPerformer(t *testing.T) {
	t.Helper()

	p.newEncoderKey(t)
	p.shows.Begin(t.Context(), stream, routing.EncoderWithKey(stream, p.encoderKey))
}

func (p *cutOffPeer) open(t *testing.T, publish bool) (proxy.Session, error) { //nolint:revive // publish is the direction
	t.Helper()

	client := netip.MustParseAddrPort("127.0.0.1:1")

	key := "k"
	if publish && p.encoderKey != "" {
		key = p.encoderKey
	}

	return p.router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Query: "key=" + key, Publish: publish, Client: client})
}

func TestCutOffPeerServesOnlyTheShowThatItKnows(t *testing.T) {
	for name, next := range map[string]*string{"no publisher": new(""), "another": new("second"), "no answer": nil} {
		synctest.Test(t, func(t *testing.T) {
			p := startCutOffPeer(t, routing.Config{})
			guest, _ := p.open(t, false)

			p.hasLostLog.Store(true)
			time.Sleep(time.Minute)
			if _, err := p.open(t, false); err != nil || guest.Context().Err() != nil {
				t.Fatalf("%s: during the same show, a new guest gets %v, and a connected one %v", name, err, context.Cause(guest.Context()))
			}

			p.publisher.Store(next)
			time.Sleep(2500 * time.Millisecond)
			if guest.Context().Err() == nil {
				t.Errorf("%s: the guest is still connected", name)
			}

			for _, publish := range []bool{false, true} {
				if _, err := p.open(t, publish); !errors.Is(err, lb.ErrUndecided) {
					t.Errorf("%s: a client with publish=%t gets %v; want no decision", name, publish, err)
				}
			}

			_, _, err := p.router.AdmitAtEdge(t.Context(), 1, proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Query: "key=k"})
			requireErr(t, name+": a guest at an edge", err, proxy.ErrUnknownShow)

			p.hasLostLog.Store(false)
			time.Sleep(time.Minute) // no other peer can tell that the log is current
			if _, err := p.open(t, false); err != nil {
				t.Errorf("%s: with the log back: %v", name, err)
			}
		})
	}
}

// The other side lets the next encoder wait for less than a grace.
func TestGraceGivesNoPassageThroughAFence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{PublisherGrace: time.Minute})
		p.newPerformer(t)
		p.publisher.Store(new(""))

		encoder, _ := p.open(t, true)
		encoder.Count(1, 0)
		p.hasLostLog.Store(true)
		time.Sleep(10 * time.Second)

		guest, err := p.open(t, false)
		if err != nil {
			t.Fatal(err)
		}

		encoder.End(proxy.ErrPublisherLost)
		time.Sleep(2 * time.Second)

		if len(p.router.Graces()) == 0 || guest.Context().Err() == nil {
			t.Errorf("the graces are %v, and the guest has ended with %v", p.router.Graces(), context.Cause(guest.Context()))
		}
	})
}

// The next show may begin on the other side while a guest waits for an origin.
func TestGuestThatHasWaitedMeetsTheFenceAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		_, err := p.open(t, false)
		requireErr(t, "a guest before the partition", err, nil)

		p.hasLostLog.Store(true)
		time.Sleep(time.Minute)

		p.placeTime.Store(int64(4 * time.Second))
		time.AfterFunc(time.Second, func() { p.publisher.Store(new("second")) })

		_, err = p.open(t, false)
		requireErr(t, "the guest", err, proxy.ErrUnknownShow)
	})
}

func TestEndOfAShowReachesTheLogLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := &flakyStore{Store: newStore(t)}
		start := func() *show.Register {
			return show.NewRegister(store, group.New("p", "p"), allGuarded{}, slog.New(slog.DiscardHandler))
		}

		shows := start()
		shows.Begin(t.Context(), stream, "anna")
		synctest.Wait()

		store.isDown.Store(true)
		requireErr(t, "stream end", shows.Close(t.Context(), stream), lb.ErrUndecided)

		store.isDown.Store(false)
		_ = shows.LogJob().Do(t.Context())

		if !start().IsClosed(stream) {
			t.Error("another peer would continue the show")
		}
	})
}

func TestShowWithoutTheLogOutlastsARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var file string
		start := func(store lb.Store) *show.Register {
			r := show.NewRegister(store, group.New("p", "p"), allGuarded{}, slog.New(slog.DiscardHandler))
			r.Restore(file, func(text string) error {
				file = text
				return nil
			})

			return r
		}

		begun := start(undecidedStore{}).Begin(t.Context(), stream, "anna")

		restarted := start(undecidedStore{})
		annaIsOther, _ := restarted.HasOtherEncoder(stream, "anna")
		bellaIsOther, _ := restarted.HasOtherEncoder(stream, "bella")
		if annaIsOther || !bellaIsOther {
			t.Error("a restart has lost whose show it is")
		}

		store := shared.New(shared.Config{})
		log := local.New(local.Config{Peer: "p", Store: store})
		defer func() { _ = log.Close() }()

		_ = start(store).LogJob().Do(t.Context())
		file = ""

		if got := start(store).Latest(stream).ID; got != begun || got == "" {
			t.Errorf("the log has the show %q; want %q", got, begun)
		}
	})
}

// A frozen encoder takes seconds to close, and its stream stays published for that long.
func TestEndedShowIsOverBeforeItsEncoderHasLeft(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		encoder, _ := p.open(t, true)

		var hasReturned atomic.Bool
		go func() {
			_, _, _ = p.router.EndShow(t.Context(), stream)
			hasReturned.Store(true)
		}()
		time.Sleep(time.Second)

		admitted := make(chan proxy.Session, 1)
		go func() {
			guest, _ := p.open(t, false)
			admitted <- guest
		}()
		time.Sleep(time.Second)

		if len(admitted) > 0 {
			t.Error("a new guest gets to the origin while that still has the encoder")
		}
		if hasReturned.Load() {
			t.Error("EndShow has returned while the origin still has the encoder")
		}

		encoder.End(nil)
		p.Release(p.lease)
		synctest.Wait()

		if !hasReturned.Load() {
			t.Error("EndShow still waits")
		}
		if guest := <-admitted; guest != nil {
			t.Error("a new guest gets to an origin that may have missed the encoder's end")
		}
	})
}

// After a hot restart, the old process hears of no further show, and its guests still need their pull.
func TestPullDoesNotWaitForAnEndedShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		guest, _ := p.open(t, false)
		_, _, _ = p.router.EndShow(t.Context(), stream)

		_, err := p.router.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP, Kind: proxy.KindPull, Permit: guest.Permit()})
		if err != nil {
			t.Error(err)
		}
	})
}

// The placement lags, or a lost encoder has its grace at another peer.
func TestShowThatWasLockedOnAirCanBeEnded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{})
		begunOpen := lb.Stream{VHost: stream.VHost, App: stream.App, Name: "begun-open"}

		_, err := p.Acquire(t.Context(), lb.Want{Stream: begunOpen, Protocol: lb.RTMP, Publish: true})
		if err != nil {
			t.Fatal(err)
		}

		hadEncoder, _, _ := p.router.EndShow(t.Context(), begunOpen) // this peer's store takes no row
		if !hadEncoder {
			t.Error("EndShow reports no encoder")
		}

		_, err = p.router.Open(t.Context(), proxy.Request{Stream: begunOpen, Protocol: lb.RTMP, Kind: "rtmp", Publish: true})
		if err != nil || p.shows.Latest(begunOpen).ID == "" {
			t.Errorf("the next encoder continues the show that was ended: %v", err)
		}
	})
}

func TestEndedShowLeavesNoGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startCutOffPeer(t, routing.Config{PublisherGrace: time.Minute})
		encoder, _ := p.open(t, true)
		p.router.End(p.router.OfStream(stream)[0].ID, proxy.ErrPublisherLost)

		time.AfterFunc(time.Second, func() { encoder.End(nil) })
		_, _, _ = p.router.EndShow(t.Context(), stream)

		if graces := p.router.Graces(); len(graces) > 0 {
			t.Errorf("the stream waits for its encoder: %+v", graces)
		}
	})
}

func TestStreamThatBypassesThePeersHasNoShowToEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newCutOffPeer(t, routing.Config{})
		direct := lb.Stream{VHost: stream.VHost, App: stream.App, Name: "direct"}

		err := p.Adopt(t.Context(), "x", direct)
		if err != nil {
			t.Fatal(err)
		}

		_, _, err = p.router.EndShow(t.Context(), direct)
		if !errors.Is(err, lb.ErrNotFound) {
			t.Errorf("got %v; want a refusal", err)
		}
	})
}
