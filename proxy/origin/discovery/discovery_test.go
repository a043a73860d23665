package discovery_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/lb/local"
	"srsx/proxy/gate/identify"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/mediamtx"
	"srsx/proxy/origin/srs"
)

// fleet is a balancer with the origins a and b, and the transport to their APIs.
type fleet struct {
	*local.Balancer

	t                  *testing.T
	finder             *discovery.Finder
	follows, undecided atomic.Bool
	areMediaMTX        atomic.Bool

	mu       sync.Mutex
	bodies   map[string]string // by origin
	statuses map[string]int    // hangs: no answer
	asked    map[string]int
	relayed  []lb.Stream
}

const hangs = -1

func run(t *testing.T, test func(*fleet)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fleet{t: t, bodies: map[string]string{}, statuses: map[string]int{}, asked: map[string]int{}}
		f.Balancer = local.New(local.Config{Peer: "p", Probe: func(context.Context, lb.Origin) error { return nil }})
		defer func() { _ = f.Close() }()
		f.add("a", "static")
		f.add("b", "static")
		vhosts, _ := identify.NewVHosts("tv.example")
		f.finder = discovery.New(discovery.Config{
			Balancer: f, StreamOf: vhosts.StreamOf, Transport: f, Credentials: func(lb.Origin) string { return "user:pass:word" },
			Profile: func(lb.Origin) kind.Profile {
				if f.areMediaMTX.Load() {
					return kind.Profile{Kind: mediamtx.Kind{}}
				}
				return kind.Profile{Kind: srs.Kind{}}
			},
			Relayed: func(context.Context, []lb.Stream) (names []lb.Stream) {
				f.with(func() { names = append(names, f.relayed...) })
				return names
			},
		})
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		running.Go(func() { f.finder.Run(ctx) })
		test(f)
	})
}

func (f *fleet) with(do func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	do()
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) add(id, service string) {
	f.must(f.Register(f.t.Context(), lb.Registration{Origin: lb.Origin{
		ID: lb.OriginID(id), Incarnation: lb.Incarnation{Server: id, Service: service}, Static: true, Weight: lb.DefaultWeight,
		Endpoints: lb.Endpoints{RTMP: []string{id}, API: []string{id}},
	}}))
}

func (f *fleet) Leads() bool { return !f.follows.Load() }

func (f *fleet) Adopt(ctx context.Context, id lb.OriginID, streams ...lb.Stream) error {
	if f.undecided.Load() {
		return lb.ErrUndecided
	}
	return f.Balancer.Adopt(ctx, id, streams...)
}

func (f *fleet) RoundTrip(r *http.Request) (*http.Response, error) {
	var status int
	var body string
	f.with(func() {
		f.asked[r.Host]++
		status = f.statuses[r.Host]
		body = f.bodies[r.Host]
	})
	if status == hangs {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	if status == http.StatusUnauthorized && !jobs.Sleep(r.Context(), 2010*time.Millisecond) { // as MediaMTX does
		return nil, r.Context().Err()
	}
	if _, password, _ := r.BasicAuth(); password != "pass:word" {
		status = http.StatusUnauthorized
	}
	w := httptest.NewRecorder()
	w.WriteHeader(cmp.Or(status, http.StatusOK))
	_, _ = w.WriteString(cmp.Or(body, `{"code":0,"streams":[]}`))
	return w.Result(), nil
}

// lists sets an origin's publishers, each as [vhost]/app/name/client. One more stream has only players.
func (f *fleet) lists(id string, publishers ...string) {
	entries := []string{`{"app":"live","name":"idle","url":"/live/idle","publish":{"active":false}}`}
	for _, p := range publishers {
		part := strings.Split(p, "/")
		entries = append(entries, fmt.Sprintf(`{"url":"%s/%s/%s","app":"%[2]s","name":"%[3]s","publish":{"active":true,"cid":%q}}`, part[0], part[1], part[2], part[3]))
	}
	f.with(func() { f.bodies[id] = `{"code":0,"server":"vid-1","streams":[` + strings.Join(entries, ",") + `]}` })
}

// openOnA opens a session whose new placement is on a.
func (f *fleet) openOnA(name string, publish bool) lb.Lease {
	s, _ := lb.ParseStream(name)
	lease, err := f.Acquire(f.t.Context(), lb.Want{Stream: s, Publish: publish, Movable: true, Avoid: []lb.OriginID{"b"}})
	f.must(err)
	return lease
}

// wantAfter checks all found streams, each as stream@origin.
func (f *fleet) wantAfter(d time.Duration, want string) {
	f.t.Helper()
	time.Sleep(d)
	synctest.Wait() // a poll may be due at the same instant
	var found []string
	for p := range f.Placements() {
		if p.Found() && p.Publishing {
			found = append(found, p.Stream.Short()+"@"+string(p.Origin))
		}
	}
	if got := strings.Join(found, " "); got != want {
		f.t.Fatalf("found %q; want %q", got, want)
	}
}

func (f *fleet) hook(id lb.OriginID, action string, name discovery.Text) {
	f.must(f.finder.Notify(id, discovery.Callback{Action: action, VHost: lb.DefaultVHost, App: "live", Stream: name}))
}

const promise = 3 * time.Second

func TestStreamsAreFoundAndEndBesideAHungOrigin(t *testing.T) {
	run(t, func(f *fleet) {
		f.with(func() { f.statuses["a"] = hangs })
		for range 20 { // at each phase of the polls
			f.lists("b", "/live/cam.flv/1", "tv.example/live/cam/2", "other.example/live/\xd6\xb1\xb2/3")
			f.wantAfter(promise, "live/cam@b live/%D6%B1%B2@b tv.example/live/cam@b")
			f.lists("b")
			f.wantAfter(promise+100*time.Millisecond, "")
		}
	})
}

func TestAFoundStreamLeavesItsPlayersOriginAndOutlastsAPIErrors(t *testing.T) {
	run(t, func(f *fleet) {
		f.openOnA("live/cam", false)
		f.lists("b", "/live/cam/1")
		f.wantAfter(promise, "live/cam@b")
		f.with(func() { f.statuses["b"] = http.StatusBadGateway })
		f.wantAfter(5*time.Minute, "live/cam@b")
	})
}

func TestOneNameOnTwoOrigins(t *testing.T) {
	run(t, func(f *fleet) {
		f.lists("b", "/live/cam/1")
		f.wantAfter(promise, "live/cam@b")
		f.lists("a", "/live/cam/2")
		f.wantAfter(time.Minute+1600*time.Millisecond, "live/cam@b")
		if shadowed := f.finder.Statuses()["a"].Shadowed; len(shadowed) != 1 {
			f.t.Errorf("shadowed on a: %v", shadowed)
		}
		f.lists("b")
		f.wantAfter(promise, "live/cam@a")
	})
}

func TestOurPublishersAreNotFound(t *testing.T) {
	run(t, func(f *fleet) {
		lease := f.openOnA("live/cam", true)
		f.openOnA("live/john.doe", true)        // SRS lists the spelling of its first client
		f.openOnA("tv.example/live/news", true) // SRS lacks this vhost
		f.with(func() { f.relayed = []lb.Stream{{VHost: lb.DefaultVHost, App: "live", Name: "unreported"}} })
		f.lists("a", "/live/cam/1", "/live/john/2", "/live/news/3", "/live/unreported/4")
		f.hook("a", "on_publish", "news")
		f.hook("a", "on_publish", "unreported")
		f.wantAfter(time.Minute, "")
		f.Release(lease) // the origin has not noticed
		f.wantAfter(30*time.Second, "")
		f.lists("a", "/live/cam/5")
		f.wantAfter(promise, "live/cam@a")
	})
}

func TestAPublisherInOnlyOneListIsNotFound(t *testing.T) {
	run(t, func(f *fleet) {
		f.lists("a", "/live/cam/1")
		f.wantAfter(600*time.Millisecond, "")
		f.lists("a")
		f.wantAfter(time.Second, "")
	})
}

func TestARefusedPublisherOfOursHidesAStreamOnlyShortly(t *testing.T) {
	run(t, func(f *fleet) {
		f.lists("a", "/live/cam/1")
		lease := f.openOnA("live/cam", true)
		time.Sleep(time.Second)
		f.Release(lease)
		f.wantAfter(promise, "live/cam@a")
	})
}

func TestWhichOriginsAreAsked(t *testing.T) {
	run(t, func(f *fleet) {
		f.add("upstream", "upstream")
		f.add("peer", "static")
		f.add("locked", "static")
		f.lists("peer", "/live/cam/1")
		f.with(func() {
			f.statuses["b"], f.statuses["locked"] = http.StatusNotFound, http.StatusUnauthorized
			f.bodies["peer"] = strings.Replace(f.bodies["peer"], "vid-1", "srsx", 1)
		})
		f.wantAfter(time.Minute, "")
		if err := f.finder.Statuses()["locked"].Err; !errors.Is(err, kind.ErrUnauthorized) {
			f.t.Errorf("locked: %v", err)
		}
		f.follows.Store(true)
		time.Sleep(time.Minute)
		f.with(func() {
			if got, want := fmt.Sprint(f.asked), "map[a:30 b:3 locked:3 peer:3]"; got != want {
				f.t.Errorf("requests: %s; want %s", got, want)
			}
		})
	})
}

func TestHooksApplyAtOnceAndOutlastAnElection(t *testing.T) {
	run(t, func(f *fleet) {
		const atOnce = 50 * time.Millisecond
		f.follows.Store(true)
		f.hook("b", "on_publish", "cam")
		f.wantAfter(atOnce, "live/cam@b")
		f.hook("a", "on_unpublish", "cam")
		f.wantAfter(atOnce, "live/cam@b")
		f.hook("b", "on_unpublish", "cam")
		f.wantAfter(atOnce, "")

		f.undecided.Store(true)
		f.hook("a", "on_publish", "stays")
		f.hook("a", "on_publish", "goes")
		f.wantAfter(time.Minute, "")
		f.hook("a", "on_unpublish", "goes")
		f.undecided.Store(false)
		f.wantAfter(time.Second, "live/stays@a")
	})
}

func TestPollsOfALargeFleetAreSpread(t *testing.T) {
	run(t, func(f *fleet) {
		for i := range 198 {
			f.add(fmt.Sprint("o", i), "static")
		}
		f.lists("o99", "/live/cam/1") // the last by id
		time.Sleep(600 * time.Millisecond)
		f.with(func() {
			if len(f.asked) > 70 {
				f.t.Errorf("%d of 200 origins were asked at once", len(f.asked))
			}
		})
		f.wantAfter(2*time.Second, "live/cam@o99")
	})
}

func TestDrainGivesUpStreamsWithoutAPublisher(t *testing.T) {
	const slate = `{"name":"live/slate","available":true,"online":false}`
	const camera = `{"name":"live/cam","available":true,"online":true}`
	run(t, func(f *fleet) {
		f.areMediaMTX.Store(true)
		f.with(func() { f.bodies["a"] = `{"items":[` + slate + "," + camera + "]}" })
		f.with(func() { f.bodies["b"] = `{"items":[]}` })
		f.wantAfter(5*time.Second, "live/cam@a live/slate@a")

		f.with(func() { f.bodies["b"] = `{"items":[` + slate + "]}" })
		f.wantAfter(5*time.Second, "live/cam@a live/slate@a")
		if shadowed := f.finder.Statuses()["b"].Shadowed; len(shadowed) > 0 {
			f.t.Errorf("%v count as a second publisher", shadowed)
		}

		f.must(f.Evacuate(f.t.Context(), "a", time.Time{}))
		f.wantAfter(10*time.Second, "live/cam@a live/slate@b")
		a, _ := f.Origin("a")
		listing, err := f.finder.List(f.t.Context(), a.Origin)
		if err != nil || len(listing.Streams()) != 1 || len(listing.Idle()) != 1 {
			f.t.Errorf("published %v, idle %v, %v; want one of each", listing.Streams(), listing.Idle(), err)
		}
	})
}

func profileOfSRS(lb.Origin) kind.Profile { return kind.Profile{Kind: srs.Kind{}} }
