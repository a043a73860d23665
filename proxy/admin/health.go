package admin

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/inet/hostnet"
)

// healthAPI answers the checks of load balancers and orchestrators.
type healthAPI struct {
	decisive     func() error
	joined       func() error // may be nil
	othersDecide func() bool  // may be nil
	readyGrace   time.Duration
	inCluster    bool
	log          *slog.Logger

	draining                 atomic.Int32 // calls of drain that are not undone
	undecidedSince           atomic.Int64 // steadyNanos; 0 while streams can be placed
	lastCheck, previousCheck atomic.Int64 // steadyNanos of the last two calls of /readyz
	joinLogged               atomic.Int64 // steadyNanos; see noteJoin

	sharedAddress atomic.Pointer[netip.Addr] // see noteSharedAddress; may be nil
}

func steadyNanos() int64 { return jobs.Steady(time.Now()).UnixNano() }

func (a *healthAPI) operations() []operation {
	return []operation{
		{route: "GET /livez", do: a.livez, public: true, id: "checkLive"},
		{route: "GET /readyz", do: a.readyz, public: true, id: "checkReady", query: "degraded shared-address", top: readiness{}},
	}
}

func (a *healthAPI) livez(r *http.Request) (object, error) {
	a.noteJoin(r)
	return nil, nil
}

func (a *healthAPI) readyz(r *http.Request) (object, error) {
	if a.draining.Load() > 0 {
		return nil, jsonapi.Refuse(http.StatusServiceUnavailable, "peer is draining")
	}
	if err := a.noteSharedAddress(r); err != nil {
		return nil, err
	}
	a.previousCheck.Store(a.lastCheck.Swap(steadyNanos()))
	if a.joined != nil {
		if err := a.joined(); err != nil {
			return nil, notReady(err)
		}
	}
	lasted, err := a.undecidedFor()
	withinGrace := a.readyGrace == 0 || lasted < a.readyGrace
	isTolerated := (withinGrace || a.isLastResort(r)) && !errors.Is(err, lb.ErrClosed)
	if err == nil || isTolerated {
		return object{"ready": true}, nil
	}
	return nil, notReady(err)
}

// noteSharedAddress remembers the address that keepalived takes from this host when the check fails.
// Only a caller on this host can name it.
func (a *healthAPI) noteSharedAddress(r *http.Request) error {
	text := r.URL.Query().Get("shared-address")
	if text == "" || !fromThisHost(r) {
		return nil
	}

	addr, err := netip.ParseAddr(text)
	if err != nil {
		return jsonapi.Refuse(http.StatusBadRequest, "shared-address must be an IP address, such as 192.0.2.100")
	}

	a.sharedAddress.Store(&addr)

	return nil
}

// HoldsSharedAddress reports whether this host has an address that it loses as soon as /readyz fails.
func (s *Server) HoldsSharedAddress() bool {
	addr := s.health.sharedAddress.Load()

	return addr != nil && hostnet.Has(*addr)
}

// isLastResort reports whether the caller accepts a peer that serves only the placed streams, and no better
// peer is known.
func (a *healthAPI) isLastResort(r *http.Request) bool {
	acceptsDegraded, _ := strconv.ParseBool(r.URL.Query().Get("degraded"))

	return acceptsDegraded && (a.othersDecide == nil || !a.othersDecide())
}

// notReady is the answer for a cause, with its remedy if it has one.
func notReady(cause error) error {
	text := cause.Error()
	var known interface{ Remedy() string }
	if errors.As(cause, &known) {
		text += "; " + known.Remedy()
	}
	return jsonapi.Refuse(http.StatusServiceUnavailable, text)
}

// undecidedFor returns for how long no new stream could be placed, and why. [Server.Run] calls
// it too, so that the time counts from the outage and not from the first health check.
func (a *healthAPI) undecidedFor() (time.Duration, error) {
	err := a.decisive()
	if err == nil {
		a.undecidedSince.Store(0)
		return 0, nil
	}
	now := steadyNanos()
	a.undecidedSince.CompareAndSwap(0, now)
	return time.Duration(now - cmp.Or(a.undecidedSince.Load(), now)), err
}

// isChecked reports whether a load balancer seems to poll /readyz: twice in the last two minutes.
func (a *healthAPI) isChecked() bool {
	const often = time.Minute
	return time.Duration(steadyNanos()-a.previousCheck.Load()) < 2*often
}

// drain makes /readyz fail until undo is called.
func (a *healthAPI) drain() (undo func()) {
	a.draining.Add(1)
	return func() { a.draining.Add(-1) }
}

// joinHeader on GET /livez names a peer that found this one's gossip port closed.
const joinHeader = "Srsx-Join"

// AnnounceJoin tells the peer with the system API at addr, if there is one, that node wants to join
// it. It takes at most a second.
func AnnounceJoin(ctx context.Context, addr netip.AddrPort, node string) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr.String()+"/livez", http.NoBody)
	if err != nil {
		return
	}
	request.Header.Set(joinHeader, node)
	if response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request); err == nil {
		_ = response.Body.Close()
	}
}

// noteJoin logs which flag this peer lacks to be joined. Any host can cause the line, so it is
// short and rare.
func (a *healthAPI) noteJoin(r *http.Request) {
	const interval, maxName = 10 * time.Minute, 128
	name := r.Header.Get(joinHeader)
	last := a.joinLogged.Load()
	loggedRecently := time.Duration(steadyNanos()-last) < interval
	if name == "" || len(name) > maxName || a.inCluster || loggedRecently {
		return
	}
	if a.joinLogged.CompareAndSwap(last, steadyNanos()) {
		a.log.WarnContext(r.Context(), "a peer wants to join, but this one runs without a cluster: start it with -bootstrap-expect 1",
			"event", "join-refused", "peer", name, "addr", r.RemoteAddr, "next", "do so, or correct -join at that peer")
	}
}
