package e2e

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/admin"
	"srsx/proxy/console"
	"srsx/proxy/player"
	"srsx/proxy/routing"
	"srsx/test/peertest"
)

// page serves the console and the admin API in this process, so streams need no publishers.
type page struct {
	address  string
	balancer *local.Balancer
}

// servePage serves two origins and n streams. With tokens, requests appear to come from another
// host.
func servePage(t *testing.T, n int, access admin.Access) *page {
	t.Helper()
	b := local.New(local.Config{Peer: "peer1", Probe: func(context.Context, lb.Origin) error { return nil }})
	t.Cleanup(func() { _ = b.Close() })
	for _, id := range []lb.OriginID{"vid-1", "vid-2"} {
		origin := lb.Origin{
			ID: id, IP: "127.0.0.1", Weight: lb.DefaultWeight, Static: true, Incarnation: lb.Incarnation{Server: string(id)},
			Endpoints: lb.Endpoints{RTMP: []string{"127.0.0.1:1"}},
		}
		if err := b.Register(t.Context(), lb.Registration{Origin: origin, Replace: true}); err != nil {
			t.Fatal(err)
		}
	}
	p := &page{balancer: b}
	p.fill(t, n)
	api := admin.NewServer(admin.Config{
		Balancer: b, Sessions: routing.New(b, routing.Config{}), Gatherer: prometheus.NewRegistry(), Access: access,
		Leader: func() string { return "peer1" }, Node: "peer1",
		Members: func() []admin.Member {
			return []admin.Member{{Name: "peer1", Addr: "10.0.0.1:12026", State: "alive", Role: "leader", Leader: true, Version: "v1"}}
		},
		Console: console.Handler(player.Ports{RTMP: "11935", HTTP: "18080", API: "11985", SRT: "20080", TLSOnly: []string{"rtmp"}}),
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = api.Run(ctx) })
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if len(access.Tokens) > 0 {
			r.Header.Set("X-Forwarded-For", "9.9.9.9")
		}
		api.ServeHTTP(w, r)
	}))
	t.Cleanup(func() {
		server.CloseClientConnections()
		server.Close()
		cancel()
		running.Wait()
	})
	p.address = server.URL
	return p
}

func (p *page) place(t *testing.T, name string) {
	t.Helper()
	_, err := p.balancer.Acquire(t.Context(), lb.Want{Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name}, Protocol: lb.RTMP, Publish: true})
	if err != nil {
		t.Fatal(err)
	}
}

func (p *page) fill(t *testing.T, n int) {
	t.Helper()
	for i := range n {
		p.place(t, fmt.Sprintf("cam-%05d", i))
	}
}

// fillWhileOpen places n streams while the page is open, so it receives n events.
func (p *page) fillWhileOpen(t *testing.T, ctx context.Context, n int) { //nolint:revive // t comes first
	t.Helper()
	p.open(t, ctx, "overview")
	awaitTrue(t, ctx, "the event that a leader is there", "window.srsx.model.events.length")
	p.fill(t, n) //nolint:contextcheck // that is the browser's
	awaitTrue(t, ctx, "the events", fmt.Sprintf("window.srsx.model.events.length > %d", n))
}

func (p *page) open(t *testing.T, ctx context.Context, place string) { //nolint:revive // t comes first
	t.Helper()
	if err := chromedp.Do(ctx, chromedp.Navigate(p.address+"/console/#"+place)); err != nil {
		t.Fatalf("open the console: %v", err)
	}
}

func press(t *testing.T, ctx context.Context, keys string) { //nolint:revive // t comes first
	t.Helper()
	if err := chromedp.Do(ctx, chromedp.KeyEvent(keys)); err != nil {
		t.Fatalf("press %q: %v", keys, err)
	}
}

func TestConsoleFindsOneStreamOfMany(t *testing.T) {
	t.Parallel()
	const many = 100_000
	p := servePage(t, many, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.open(t, ctx, "streams")
	awaitTrue(t, ctx, "all streams", "document.getElementById('found').innerText === '100,000 of 100,000'")
	if rows := read(t, ctx, "document.querySelectorAll('.rows .row').length < 100"); rows != "true" {
		t.Error("rows out of sight exist")
	}
	const first = "document.querySelector('.rows .row span').innerText"
	read(t, ctx, "document.querySelector('#head button').click()") // from ascending to descending
	awaitTrue(t, ctx, "the last stream first", first+" === 'live/cam-99999'")

	press(t, ctx, "/")
	awaitTrue(t, ctx, "the focus on the filter", "document.activeElement.id === 'filter'")
	read(t, ctx, "document.activeElement.value = ''") // the driver may type a key that the page has already handled
	press(t, ctx, "vid cam-00042")
	awaitTrue(t, ctx, "one stream", "document.getElementById('found').innerText.startsWith('1 of') && "+first+" === 'live/cam-00042'")

	// Changes appear without a reload.
	p.place(t, "cam-00042-late")
	awaitTrue(t, ctx, "the stream that came", "document.getElementById('found').innerText === '2 of 100,001'")
}

func TestConsoleKeyboardNavigation(t *testing.T) {
	t.Parallel()
	p := servePage(t, 0, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.fillWhileOpen(t, ctx, 40)
	const focused = "document.activeElement.getAttribute('href')"
	awaitTrue(t, ctx, "the latest events", "document.querySelector('table[aria-label=Events] a')")
	read(t, ctx, "document.querySelector('table[aria-label=Events] tbody tr:nth-child(3) a').focus()")
	held := read(t, ctx, focused)
	p.place(t, "late") // which moves all events down
	awaitTrue(t, ctx, "the event that came", "document.querySelector('table[aria-label=Events] a').innerText === 'live/late'")
	awaitTrue(t, ctx, "two more looks", "(window.seen ??= window.srsx.model.rates.length) + 2 <= window.srsx.model.rates.length")
	if now := read(t, ctx, focused); now != held {
		t.Errorf("the focus is on %s after an update; want it on %s still", now, held)
	}

	press(t, ctx, "4")
	awaitTrue(t, ctx, "the streams", "document.querySelector('.rows .row')")
	read(t, ctx, "document.querySelector('.rows .row').focus()")
	press(t, ctx, kb.ArrowDown)
	press(t, ctx, kb.ArrowDown)
	press(t, ctx, kb.Enter)
	awaitTrue(t, ctx, "the third stream", "document.querySelector('aside h2').innerText === 'live/cam-00002'")
	press(t, ctx, kb.Escape)
	awaitTrue(t, ctx, "the list again", "document.getElementById('detail').hidden")
	if now := read(t, ctx, "document.activeElement.dataset.stream"); now != "__defaultVhost__/live/cam-00002" {
		t.Errorf("the focus is on %s once the stream is closed; want its row", now)
	}
	press(t, ctx, "5")
	awaitTrue(t, ctx, "the events", "location.hash === '#events' && document.querySelectorAll('tbody tr').length >= 40")
	press(t, ctx, "2")
	awaitTrue(t, ctx, "the peers", "document.querySelector('table[aria-label=Peers]').innerText.includes('10.0.0.1:12026')")
}

func TestConsoleShowsStreamDetails(t *testing.T) {
	t.Parallel()
	p := servePage(t, 1, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 900))
	p.open(t, ctx, "streams/__defaultVhost__/live/cam-00000")
	awaitTrue(t, ctx, "why it is there", "document.getElementById('why').innerText.includes('the first placement wins')")
	awaitTrue(t, ctx, "both candidates", "document.querySelectorAll('#why tbody tr').length === 2")
	awaitTrue(t, ctx, "its history", "document.getElementById('history').innerText.includes('placed')")
	// The clipboard is the system's, so the test has its own.
	read(t, ctx, "navigator.clipboard.writeText = async (text) => { window.copied = text; }")
	read(t, ctx, "document.querySelector('[aria-label=\"Copy RTMP\"]').click()")
	awaitTrue(t, ctx, "an address is copied", "window.copied === 'rtmps://127.0.0.1:11935/live/cam-00000'")

	p.open(t, ctx, "streams/v.example.com/live/cam")
	awaitTrue(t, ctx, "addresses", "document.querySelectorAll('.urls code').length === 6")
	shown := read(t, ctx, "[...document.querySelectorAll('.urls code')].map((c) => c.innerText).join(' ')")
	for _, want := range []string{
		"rtmps://127.0.0.1:11935/live/cam?vhost=v.example.com", "http://127.0.0.1:18080/live/cam.flv?vhost=v.example.com",
		"/rtc/v1/whep/?app=live&stream=cam&vhost=v.example.com", "srt://127.0.0.1:20080?streamid=#!::h=v.example.com,r=live/cam,m=request",
	} {
		if !strings.Contains(shown+" ", want+" ") {
			t.Errorf("addresses = %s; want %s", shown, want)
		}
	}
}

func TestConsoleAsksForATokenAndReadsWithIt(t *testing.T) {
	t.Parallel()
	p := servePage(t, 3, admin.Access{Tokens: []admin.Token{{Name: "desk", Role: admin.Read, Secret: "look"}}})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.open(t, ctx, "origins")
	awaitTrue(t, ctx, "the question for a token", "document.getElementById('token')")
	if read(t, ctx, "document.getElementById('banner').hidden") != "true" {
		t.Error("a warning banner shows although only the token is missing")
	}
	read(t, ctx, "document.getElementById('token').focus()")
	press(t, ctx, "look"+kb.Enter)
	awaitTrue(t, ctx, "the origins", "document.querySelectorAll('table[aria-label=Origins] tbody tr').length === 2")
	if read(t, ctx, "document.getElementById('access').innerText") != "read only" || read(t, ctx, "document.querySelectorAll('main button').length") != "0" {
		t.Error("a read-only user sees buttons or no read-only notice")
	}
	if stored := read(t, ctx, "sessionStorage.length + ' ' + localStorage.length + ' ' + document.cookie"); stored != "1 0 " {
		t.Errorf("the browser keeps %q for the tab, for ever and in cookies; want the token for the tab alone", stored)
	}
}

func TestConsoleFollowsSystemColorScheme(t *testing.T) {
	t.Parallel()
	p := servePage(t, 0, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.fillWhileOpen(t, ctx, 25)
	brightness := func() string { return read(t, ctx, "getComputedStyle(document.body).backgroundColor") }
	for scheme, want := range map[string]string{"light": "rgb(247, 249, 249)", "dark": "rgb(15, 22, 25)"} {
		err := chromedp.Do(ctx, chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
			_, err := cdp.Call(ctx, target, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{
				Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}},
			})
			return err
		}))
		if err != nil {
			t.Fatal(err)
		}
		for _, place := range []string{"overview", "peers", "origins", "streams", "events", "streams/__defaultVhost__/live/cam-00003"} {
			p.open(t, ctx, place)
			awaitTrue(t, ctx, "the page "+place, "document.querySelector('main tbody, .rows .row') && document.getElementById('link').innerText === 'live'")
			if strings.Contains(place, "/") {
				awaitTrue(t, ctx, "its history", "document.querySelector('#history td')")
			}
			name, _, _ := strings.Cut(strings.ReplaceAll(place, "streams/", "stream/"), "/")
			screenshot(t, ctx, "console-"+scheme+"-"+name+".png")
		}
		if got := brightness(); got != want {
			t.Errorf("the page is %s where the system is %s; want %s", got, scheme, want)
		}
	}
}

// The console drops a silent connection and reconnects.
func TestConsoleNoticesThatEventsAreSilent(t *testing.T) {
	t.Parallel()
	mux := http.NewServeMux()
	mux.Handle("/console/", console.Handler(player.Ports{}))
	mux.HandleFunc("/api/v1/events", func(w http.ResponseWriter, r *http.Request) {
		_, _ = w.Write([]byte(": live\n\n"))
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	server := httptest.NewServer(mux)
	defer server.Close()
	ctx := browser(t)
	if err := chromedp.Do(ctx, chromedp.Navigate(server.URL+"/console/")); err != nil {
		t.Fatal(err)
	}
	read(t, ctx, `import('/console/api.js').then(({ events }) => events(() => {}, () => { window.live = true; }, new AbortController().signal, 500))
		.catch((err) => { window.gaveUp = err.message; })`)
	peertest.Eventually(t, time.Minute, "the silent connection is given up", func() bool {
		return read(t, ctx, "window.live && window.gaveUp") == "no event, and no sign of life"
	})
}
