package routing_test

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/lb/local"
	"srsx/proxy"
	"srsx/proxy/session/access"
	"srsx/proxy/session/routing"
	"srsx/proxy/session/show"
	"srsx/test/kit/routertest"
)

const (
	ownHost   = "192.0.2.1"
	otherHost = "192.0.2.2"
)

func originAt(id lb.OriginID, host string) lb.Origin {
	o := routertest.StaticOrigin(id, host+":1935", "")
	o.IP = host

	return o
}

// twoHosts is the peer p, which may work alone. Its host has the origin x, and that of the member q has y.
type twoHosts struct {
	*local.Balancer

	router *routing.Router
	shows  *show.Register

	isPeerSilent atomic.Bool
	faultOfY     atomic.Pointer[error] // nil: it is up
}

func newTwoHosts(t *testing.T) *twoHosts {
	t.Helper()

	h := &twoHosts{}
	h.Balancer = local.New(local.Config{Peer: "p", TTL: time.Hour, Probe: h.probe})
	t.Cleanup(func() { _ = h.Close() })

	h.add(t, "x", ownHost)
	h.add(t, "y", otherHost)

	other := group.New("q", "q")
	routing.New(h, routing.Config{Group: other, Shows: show.NewRegister(newStore(t), other, allGuarded{}, slog.New(slog.DiscardHandler))})

	peers := group.New("p", "p")
	peers.Connect(group.Backend{
		Known: withFailedMember,
		Live:  func() []group.Member { return withFailedMember()[1:] },
		AskPeer: func(ctx context.Context, _ string, question []byte) ([]byte, error) {
			if h.isPeerSilent.Load() {
				return nil, context.DeadlineExceeded
			}

			return other.AnswerWithin(ctx, question)
		},
	})

	h.shows = show.NewRegister(newStore(t), peers, allGuarded{}, slog.New(slog.DiscardHandler))
	h.router = routing.New(h, routing.Config{
		ServesAlone: true, CheckInterval: time.Second, Group: peers, Shows: h.shows, Dial: h.dial,
		Access:       access.New(access.Config{Play: []access.Rule{{Keys: []string{"k"}}}}, access.Peers{}),
		PublishersAt: func(context.Context, lb.Origin) (map[lb.Stream]string, error) { return map[lb.Stream]string{}, nil },
	})

	return h
}

func (h *twoHosts) start(t *testing.T) {
	t.Helper()

	go h.router.Run(t.Context()) //nolint:errcheck // it returns nil
	time.Sleep(time.Minute)
}

func (h *twoHosts) add(t *testing.T, id lb.OriginID, host string) {
	t.Helper()

	requireErr(t, "Register", h.Register(t.Context(), lb.Registration{Origin: originAt(id, host)}), nil)
}

func (h *twoHosts) probe(_ context.Context, o lb.Origin) error {
	if o.ID == "y" && h.faultOfY.Load() != nil {
		return context.DeadlineExceeded
	}

	return nil
}

func (h *twoHosts) dial(context.Context, string, string) (net.Conn, error) {
	if fault := h.faultOfY.Load(); fault != nil && *fault != nil {
		return nil, *fault
	}

	conn, _ := net.Pipe()

	return conn, nil
}

// loseY takes that origin down. dialError is nil if it only hangs.
func (h *twoHosts) loseY(dialError error) {
	h.faultOfY.Store(&dialError)
	h.Suspect("y", context.DeadlineExceeded)
	time.Sleep(time.Minute)
}

func (h *twoHosts) regainY() {
	h.faultOfY.Store(nil)
	time.Sleep(time.Minute)
}

func (h *twoHosts) open(t *testing.T, key string, publish bool) (proxy.Session, error) {
	t.Helper()

	return h.router.Open(t.Context(), proxy.Request{
		Stream: stream, Protocol: lb.RTMP, Kind: "rtmp", Query: "key=" + key, Publish: publish, Client: netip.MustParseAddrPort("127.0.0.1:1"),
	})
}

// perform returns the origin of a short show.
func (h *twoHosts) perform(t *testing.T, performer string) (lb.OriginID, error) {
	t.Helper()

	encoder, err := h.open(t, performer, true)
	if err != nil {
		return "", err
	}

	encoder.Count(1, 0)
	time.Sleep(5 * time.Second)
	encoder.End(nil)
	time.Sleep(time.Minute)

	return encoder.Origin().ID, nil
}

func TestAnotherPerformerBeginsOnlyIfTheSidesShareNoOrigin(t *testing.T) {
	for name, c := range map[string]struct {
		fail func(*testing.T, *twoHosts)
		want error
	}{
		"the other host is silent":    {func(_ *testing.T, h *twoHosts) { h.loseY(context.DeadlineExceeded) }, nil},
		"no route leads to it":        {func(_ *testing.T, h *twoHosts) { h.loseY(syscall.EHOSTUNREACH) }, nil},
		"only its peer is silent":     {func(*testing.T, *twoHosts) {}, proxy.ErrUnknownShow},
		"its origin has stopped":      {func(_ *testing.T, h *twoHosts) { h.loseY(syscall.ECONNREFUSED) }, proxy.ErrUnknownShow},
		"its origin hangs":            {func(_ *testing.T, h *twoHosts) { h.loseY(nil) }, proxy.ErrUnknownShow},
		"its peer has answered again": {func(_ *testing.T, h *twoHosts) { h.isPeerSilent.Store(false) }, nil},
		"its origin is forgotten since": {
			func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the case
				h.loseY(context.DeadlineExceeded)
				requireErr(t, "Remove", h.Remove(t.Context(), "y"), nil)
			},
			nil,
		},
		"a third host has an origin": {
			func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the case
				h.loseY(context.DeadlineExceeded)
				h.add(t, "z", "192.0.2.3")
			},
			proxy.ErrUnknownShow,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newTwoHosts(t)
			h.start(t)

			_, err := h.perform(t, "anna")
			requireErr(t, "with all members", err, nil)

			h.isPeerSilent.Store(true)
			c.fail(t, h)
			time.Sleep(time.Minute)

			_, err = h.perform(t, "anna")
			requireErr(t, name+": the last performer", err, nil)

			last := h.shows.Latest(stream).ID
			_, err = h.perform(t, "bella")
			requireErr(t, name+": another", err, c.want)

			if err != nil && h.shows.Latest(stream).ID != last {
				t.Errorf("%s: the refused encoder has begun a show", name)
			}
		})
	}
}

func TestGuardedStreamStaysAwayFromAHostThatMayHaveItsOwnShow(t *testing.T) {
	for name, begin := range map[string]func(*testing.T, *twoHosts){
		"it was dark": func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the case
			h.start(t)
			h.isPeerSilent.Store(true)
			h.loseY(context.DeadlineExceeded)
			h.regainY()
		},
		"this peer has restarted": func(t *testing.T, h *twoHosts) { //nolint:thelper // it is the case
			h.isPeerSilent.Store(true)
			h.start(t)
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			h := newTwoHosts(t)
			begin(t, h)

			// Without a show, a guest has no fence to pass.
			held, err := h.Acquire(t.Context(), lb.Want{Stream: stream, Protocol: lb.RTMP, Avoid: []lb.OriginID{"x"}})
			requireErr(t, "a placement at y", err, nil)

			_, err = h.open(t, "k", false)
			requireErr(t, name+": a guest at y", err, proxy.ErrUnknownShow)

			time.AfterFunc(time.Second, func() { h.isPeerSilent.Store(false) })

			guest, err := h.open(t, "k", false)
			requireErr(t, name+": a guest, when the member answers", err, nil)

			guest.End(nil)
			h.Release(held)
		})
	}
}

func TestNewShowAvoidsAHostThatWasDark(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := newTwoHosts(t)
		h.start(t)
		h.isPeerSilent.Store(true)
		h.loseY(context.DeadlineExceeded)

		for _, name := range []string{"a", "b", "c"} { // so that y would be chosen
			_, err := h.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: stream.VHost, App: "other", Name: name}, Protocol: lb.RTMP, Publish: true})
			requireErr(t, "another stream", err, nil)
		}

		h.regainY()
		time.Sleep(10 * time.Minute) // past its slow start

		origin, err := h.perform(t, "anna")
		if err != nil || origin != "x" {
			t.Errorf("the show is at %q, with %v; want it at x", origin, err)
		}
	})
}
