//go:build full

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
	"srsx/proxy/origin/detect"
	"srsx/proxy/session/routing"
	"srsx/proxy/web/address"
	"srsx/proxy/web/console"
	"srsx/proxy/web/player"
	"srsx/test/kit/waittest"
)

// page serves the console and the admin API in this process, so streams need no publishers.
type page struct {
	address  string
	balancer *local.Balancer
	dead     sync.Map // the ids of origins that fail their probes
}

func (p *page) probe(_ context.Context, o lb.Origin) error {
	_, isDead := p.dead.Load(o.ID)
	if isDead {
		return errors.New("connection refused")
	}

	return nil
}

// servePage serves n streams and two origins, of which the first has only RTMP. With tokens,
// requests appear to come from another host.
func servePage(t *testing.T, n int, access admin.Access) *page {
	t.Helper()
	p := &page{}
	b := local.New(local.Config{Peer: "peer1", Probe: p.probe})
	t.Cleanup(func() { _ = b.Close() })
	at := []string{"127.0.0.1:1"}
	for _, id := range []lb.OriginID{"vid-1", "vid-2"} {
		origin := lb.Origin{
			ID: id, IP: "127.0.0.1", Weight: lb.DefaultWeight, Static: true, Incarnation: lb.Incarnation{Server: string(id)},
			DeviceID: strings.Replace(string(id), "vid", "origin", 1), Endpoints: lb.Endpoints{RTMP: at},
		}
		if id == "vid-2" {
			origin.Endpoints = lb.Endpoints{RTMP: at, HTTP: at, API: at, SRT: at, RTC: at}
		}
		if err := b.Register(t.Context(), lb.Registration{Origin: origin, Replace: true}); err != nil {
			t.Fatal(err)
		}
	}
	p.balancer = b
	p.fill(t, n)

	pages := http.NewServeMux()
	pages.Handle("/", console.Handler(player.Ports{RTMP: "11935", HTTP: "18080", API: "11985", SRT: "20080", TLSOnly: []string{"rtmp"}}))
	pages.HandleFunc(console.Root+"addresses.json", address.Book{Balancer: b, ProfileOf: detect.None{}.Of}.ServeOperator)
	api := admin.NewServer(admin.Config{
		Configuration: noConfiguration{},
		Balancer:      b, Sessions: routing.New(b, routing.Config{}), Gatherer: prometheus.NewRegistry(), Access: access,
		Leader: func() string { return "peer1" }, Node: "peer1",
		Members: func() []client.Member {
			return []client.Member{{Name: "peer1", Addr: "10.0.0.1:12026", State: "alive", Role: "leader", Leader: true, Version: "v1"}}
		},
		Console: pages,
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
	awaitTrue(t, ctx, "the event that a leader is there", "window.srsx.model.clusterEvents.length")
	p.fill(t, n) //nolint:contextcheck // that is the browser's
	awaitTrue(t, ctx, "the events", fmt.Sprintf("window.srsx.model.streamEvents.length >= %d", n))
}

func (p *page) open(t *testing.T, ctx context.Context, place string) { //nolint:revive // t comes first
	t.Helper()
	if err := chromedp.Do(ctx, chromedp.Navigate(p.address+"/console/#"+place)); err != nil {
		t.Fatalf("open the console: %v", err)
	}
}

// press types as a keyboard does: the text is part of the key's own event, so the page can cancel it.
// chromedp.KeyEvent sends the text apart, and would also type a shortcut into the field that it opens.
func press(t *testing.T, ctx context.Context, keys string) { //nolint:revive // t comes first
	t.Helper()
	err := chromedp.Do(ctx, chromedp.Func(func(ctx context.Context, target *chromedp.Target) error {
		for _, key := range keys {
			events := kb.Encode(key)
			down := *events[0]
			up := *events[len(events)-1]
			down.Text = events[1].Text
			for _, event := range []input.DispatchKeyEventParams{down, up} {
				if _, err := cdp.Call(ctx, target, input.DispatchKeyEvent, event); err != nil {
					return err
				}
			}
		}
		return nil
	}))
	if err != nil {
		t.Fatalf("press %q: %v", keys, err)
	}
}

func TestConsoleFindsOneStreamOfMany(t *testing.T) {
	t.Parallel()
	heavy(t)
	const many = 100_000
	p := servePage(t, many, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.open(t, ctx, "streams")
	awaitTrue(t, ctx, "all streams", "document.getElementById('found').innerText === '100,000 of 100,000'")
	if rows := read(t, ctx, "document.querySelectorAll('#rows .row').length < 100"); rows != "true" {
		t.Error("rows out of sight exist")
	}
	const first = "document.querySelector('#rows .row span').innerText"
	read(t, ctx, "document.querySelector('#head button').click()") // from ascending to descending
	awaitTrue(t, ctx, "the last stream first", first+" === 'live/cam-99999'")

	press(t, ctx, "/")
	awaitTrue(t, ctx, "the focus on the filter", "document.activeElement.id === 'filter'")
	if typed := read(t, ctx, "document.activeElement.value"); typed != "" {
		t.Errorf("the filter is %q after its shortcut; want it empty", typed)
	}
	press(t, ctx, "vid cam-00042")
	awaitTrue(t, ctx, "one stream", "document.getElementById('found').innerText.startsWith('1 of') && "+first+" === 'live/cam-00042'")

	// The address alone restores the view.
	b := tab{t, ctx}
	link := read(t, ctx, "location.href")
	if !strings.HasSuffix(link, "#streams?sort=-stream&q=vid+cam-00042") {
		t.Errorf("address = %s; want the order and the filter in it", link)
	}
	b.click("nav [href='#streams']")
	b.sees("#found", "100,000 of")
	b.open(link)
	b.await("document.getElementById('filter').value === 'vid cam-00042'")
	b.sees("#sort-stream[aria-sort=descending]")

	// Changes appear without a reload.
	p.place(t, "cam-00042-late")
	awaitTrue(t, ctx, "the stream that came", "document.getElementById('found').innerText === '2 of 100,001'")
}

func TestConsoleKeyboardNavigation(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 0, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 800))
	p.fillWhileOpen(t, ctx, 40)
	const focused = "document.activeElement.getAttribute('href')"
	awaitTrue(t, ctx, "the last event", "document.querySelector('table[aria-label=Events] a')?.innerText === 'live/cam-00039'")
	read(t, ctx, "document.querySelector('table[aria-label=Events] tbody tr:nth-child(3) a').focus()")
	held := read(t, ctx, focused)
	p.place(t, "late") // which moves all events down
	awaitTrue(t, ctx, "the event that came", "document.querySelector('table[aria-label=Events] a').innerText === 'live/late'")
	awaitTrue(t, ctx, "two more looks", "(window.seen ??= window.srsx.model.rates.length) + 2 <= window.srsx.model.rates.length")
	if now := read(t, ctx, focused); now != held {
		t.Errorf("the focus is on %s after an update; want it on %s still", now, held)
	}

	press(t, ctx, "4")
	awaitTrue(t, ctx, "the streams", "document.querySelector('#rows .row')")
	press(t, ctx, kb.ArrowDown)
	press(t, ctx, kb.ArrowDown)
	press(t, ctx, kb.ArrowDown)
	press(t, ctx, kb.Enter)
	awaitTrue(t, ctx, "the third stream", "document.querySelector('aside h2').innerText === 'live/cam-00002'")
	press(t, ctx, kb.Escape)
	awaitTrue(t, ctx, "the list again", "document.getElementById('detail').hidden")
	if now := read(t, ctx, "document.activeElement.closest('.row').dataset.stream"); now != "__defaultVhost__/live/cam-00002" {
		t.Errorf("the focus is on %s once the stream is closed; want its row", now)
	}
	b := tab{t, ctx}
	press(t, ctx, "/")
	b.fill("#filter:focus", "cam-0003")
	press(t, ctx, kb.Enter)
	b.sees("aside h2", "live/cam-00030")
	press(t, ctx, "5")
	awaitTrue(t, ctx, "the events", "location.hash === '#events' && document.querySelectorAll('tbody tr').length >= 40")
	press(t, ctx, "2")
	awaitTrue(t, ctx, "the peers", "document.querySelector('table[aria-label=Peers]').innerText.includes('10.0.0.1:12026')")
	press(t, ctx, kb.ArrowDown+kb.Enter)
	b.sees("#heading", "through peer1")
}

func TestConsoleShowsStreamDetails(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 1, admin.Access{})
	ctx := browser(t, chromedp.WindowSize(1280, 900))
	p.open(t, ctx, "streams/__defaultVhost__/live/cam-00000")
	b := tab{t, ctx}
	b.sees("#why h3 + p", "live/cam-00000 is on origin-", "because")
	awaitTrue(t, ctx, "both candidates", "document.querySelectorAll('#why tbody tr').length === 2")
	awaitTrue(t, ctx, "its history", "document.getElementById('history').innerText.includes('placed')")
	// The clipboard is the system's, so the test has its own.
	read(t, ctx, "navigator.clipboard.writeText = async (text) => { window.copied = text; }")
	read(t, ctx, "document.querySelector('[aria-label=\"Copy RTMP\"]').click()")
	awaitTrue(t, ctx, "an address is copied", "window.copied === 'rtmps://127.0.0.1:11935/live/cam-00000'")

	for origin, protocols := range map[lb.OriginID]string{"vid-1": "RTMP", "vid-2": "FLV,HLS,WHEP,FLV,HLS,WHEP,RTMP,SRT"} {
		if err := p.balancer.Move(t.Context(), lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam-00000"}, origin); err != nil {
			t.Fatal(err)
		}
		b.await("[...document.querySelectorAll('#tabs button, #addresses dt')].map((e) => e.innerText).join() === '" + protocols + "'")
	}

	p.open(t, ctx, "streams/v.example.com/live/cam")
	b.sees("aside h2", "v.example.com/live/cam")
	awaitTrue(t, ctx, "addresses", "document.querySelectorAll('.urls code').length === 5")
	shown := read(t, ctx, "[...document.querySelectorAll('.urls code')].map((c) => c.innerText).join(' ')")
	for _, want := range []string{
		"rtmps://127.0.0.1:11935/live/cam?vhost=v.example.com", "http://127.0.0.1:18080/live/cam.flv?vhost=v.example.com",
		"/rtc/v1/whep/?app=live&stream=cam&vhost=v.example.com", "srt://127.0.0.1:20080?streamid=#!::r=live/cam,h=v.example.com,m=request",
	} {
		if !strings.Contains(shown+" ", want+" ") {
			t.Errorf("addresses = %s; want %s", shown, want)
		}
	}
}

func TestConsoleAsksForATokenAndReadsWithIt(t *testing.T) {
	t.Parallel()
	heavy(t)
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
	if read(t, ctx, "document.getElementById('access').innerText") != "read only" || read(t, ctx, "document.querySelectorAll('table button').length") != "0" {
		t.Error("a read-only user sees buttons or no read-only notice")
	}
	b := tab{t, ctx}
	p.open(t, ctx, "streams/live/cam-00000")
	b.sees("#title .good")
	b.lacks("aside", "Move")
	if stored := read(t, ctx, "sessionStorage.length + ' ' + localStorage.length + ' ' + document.cookie"); stored != "1 0 " {
		t.Errorf("the browser keeps %q for the tab, for ever and in cookies; want the token for the tab alone", stored)
	}
}

const phoneWidth = 360 // pixels

func TestConsoleInLightDarkAndOnAPhone(t *testing.T) {
	t.Parallel()
	heavy(t)
	const long = "a_main_hall_keynote_camera_left_1080p_backup"
	p := servePage(t, 9_999, admin.Access{})
	b := newTab(t)
	p.open(t, b.ctx, "overview")
	b.sees("[data-name=Streams]", "9,999")
	p.place(t, long)
	for _, look := range []struct {
		name, scheme, background string
		width                    int64
	}{{"light", "light", "247, 249, 249", 1280}, {"dark", "dark", "15, 22, 25", 1280}, {"phone", "light", "247, 249, 249", phoneWidth}} {
		b.emulate(look.width, look.scheme)
		b.await("getComputedStyle(document.body).backgroundColor === 'rgb(" + look.background + ")'")
		for _, view := range [][3]string{
			{"peers", "[aria-label=Peers]", "peer1"},
			{"origins", ".name a", "origin-1"},
			{"overview", ".tiles", "10,000"},
			{"streams", "#rows", long},
			{"events", "[aria-label=Events]", long},
			{"streams/live/" + long, "#history", "on origin-"},
		} {
			p.open(t, b.ctx, view[0])
			b.sees(view[1], view[2])
			b.lacks("body", lb.DefaultVHost)
			b.look("console-" + look.name + "-" + strings.TrimSuffix(view[0], "s/live/"+long))
		}
	}
}

func TestConsoleKeepsAnOriginsEventAmongManyPublishes(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 0, admin.Access{})
	b := newTab(t)
	p.fillWhileOpen(t, b.ctx, 1)
	if err := p.balancer.Remove(t.Context(), "vid-2"); err != nil {
		t.Fatal(err)
	}
	b.sees(".timeline", "origin removed")
	p.fill(t, 340)
	b.sees(".timeline", "live/cam-00339", "origin removed")
	p.open(t, b.ctx, "events")
	b.sees("main", "Older events are cut")
	b.fill("#kind", "problems")
	b.sees("tbody tr:only-child", "origin removed", "origin-2")
	b.await("location.hash === '#events?kind=problems'")
	p.open(t, b.ctx, "events?kind=placed&q=cam-00338")
	b.sees("tbody tr:only-child", "placed", "live/cam-00338")
}

func TestConsoleSaysFromWhereToWhereAStreamFailedOver(t *testing.T) {
	t.Parallel()
	heavy(t)

	p := servePage(t, 0, admin.Access{})
	b := newTab(t)
	p.fillWhileOpen(t, b.ctx, 1)

	_, first, _ := p.balancer.Lookup(lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam-00000"})
	p.dead.Store(first.ID, true)
	p.balancer.Suspect(first.ID, errors.New("connection refused"))
	b.sees(".timeline", "origin down")
	p.place(t, "cam-00000")

	next := map[string]string{"origin-1": "origin-2", "origin-2": "origin-1"}[first.DeviceID]
	for _, place := range []string{"overview", "events"} {
		p.open(t, b.ctx, place)
		b.sees(".timeline", "failed over", "from "+first.DeviceID+" to "+next)
	}
}

func TestConsoleShowsAndFindsAnyName(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 0, admin.Access{})
	b := newTab(t)
	p.fillWhileOpen(t, b.ctx, 1)
	if err := p.balancer.Remove(t.Context(), "vid-1"); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ name, shown, filter, address string }{
		{"直播", "直播", "live/直", "11935/live/直播"},
		{"\xd6\xb1\xb2\xa5", "%D6%B1%B2%A5", "live/%d6", "/live/%D6%B1%B2%A5.flv"},
		{"a(1),b'c", "a(1),b'c", "live/a(", "/live/a(1),b'c.flv"},
		{"<i>x\u202e", "<i>x%E2%80%AE", "<i>", "/live/%3Ci%3Ex%E2%80%AE.m3u8"},
		{"50%41", "50%41", "50%", "/live/50%41.flv"},
		{"%E4%BC%9A", "会", "live/会", "11935/live/%E4%BC%9A"}, // as a browser publishes it
	} {
		p.place(t, c.name)
		for _, page := range []string{"events", "overview", "streams"} {
			p.open(t, b.ctx, page)
			b.await("document.title.includes('" + page + "')")
			b.sees("main", "live/"+c.shown)
		}
		b.fill("#filter", c.filter)
		b.click("#rows .row:only-child a")
		b.sees("aside", "live/"+c.shown, " is on origin-2", c.address)
	}

	// SRS, which registers by heartbeat, decodes no escapes.
	origin, _ := p.balancer.Origin("vid-2")
	origin.ID = "vid-3"
	origin.Static = false
	if err := errors.Join(p.balancer.Register(t.Context(), lb.Registration{Origin: origin.Origin}), p.balancer.Remove(t.Context(), "vid-2")); err != nil {
		t.Fatal(err)
	}
	p.place(t, "é")
	p.open(t, b.ctx, "streams/live/é")
	b.sees("#addresses", "11935/live/é", "typed out, as live/%C3%A9")
	b.lacks("#addresses", "m3u8")
}

// The console drops a silent connection and reconnects.
func TestConsoleNoticesThatEventsAreSilent(t *testing.T) {
	t.Parallel()
	heavy(t)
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
	// The first line has to arrive within the timeout too, also on a busy machine.
	read(t, ctx, `import('/console/api.js').then(({ events }) => events(() => {}, () => { window.live = true; }, new AbortController().signal, 5000))
		.catch((err) => { window.gaveUp = err.message; })`)
	waittest.Within(t, time.Minute, "the silent connection is given up", func() bool {
		return read(t, ctx, "window.live && window.gaveUp") == "no event, and no sign of life"
	})
}

func TestConsoleRefusesToMoveAReleasedStream(t *testing.T) {
	t.Parallel()
	heavy(t)
	p := servePage(t, 1, admin.Access{})
	ctx := browser(t)
	p.open(t, ctx, "streams")
	awaitTrue(t, ctx, "the origins", "window.srsx.model.origins.size")
	read(t, ctx, "import('/console/actions.js').then(({ move }) => move('__defaultVhost__/live/gone'))")
	tab{t, ctx}.sees("#dialog", "It is no longer placed.")
}
