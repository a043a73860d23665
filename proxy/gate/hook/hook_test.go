package hook_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"reflect"
	"slices"
	"sync"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/hook"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// server is a hook server that records its calls.
type server struct {
	*httptest.Server
	mu       sync.Mutex
	answer   http.HandlerFunc
	received []map[string]string
}

func newServer(t *testing.T, answer http.HandlerFunc) *server {
	t.Helper()
	s := &server{answer: answer}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var fields map[string]any
		if err := json.NewDecoder(r.Body).Decode(&fields); err != nil || r.Method != http.MethodPost {
			t.Errorf("%s with %v; want a POST of JSON", r.Method, err)
		}
		body := make(map[string]string)
		for name, value := range fields {
			wantsText := !slices.Contains([]string{"clients", "bytes_in", "bytes_out", "duration", "from_peer"}, name)
			if _, isText := value.(string); isText != wantsText {
				t.Errorf("%s is a %T", name, value)
			}
			body[name] = fmt.Sprint(value)
		}
		s.mu.Lock()
		s.received = append(s.received, body)
		s.mu.Unlock()
		s.answer(w, r)
	}))
	t.Cleanup(s.Close)
	return s
}

func (s *server) calls(action string) (calls []map[string]string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, call := range s.received {
		if call["action"] == action {
			calls = append(calls, call)
		}
	}
	return calls
}

func respond(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// open returns hooks that run until the test ends.
func open(t *testing.T, config hook.Config) *hook.Hooks {
	t.Helper()
	h := hook.New("peer1", slog.New(slog.DiscardHandler), nil)
	config.Timeout = cmp.Or(config.Timeout, proxytest.Timeout) // allow for a busy machine
	h.Configure(config)
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = h.Run(ctx) })
	t.Cleanup(func() {
		cancel()
		running.Wait()
	})
	return h
}

func request(change func(*proxy.Request)) proxy.Request {
	r := proxy.Request{
		Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Protocol: lb.RTMP, Kind: "rtmp",
		Client: netip.MustParseAddrPort("192.0.2.7:5000"), Host: "cdn.example.com", Query: "token=a&b=c", Page: "http://example.com/p",
	}
	if change != nil {
		change(&r)
	}
	return r
}

func TestCallsHaveSRSFormat(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	h := open(t, hook.Config{OnPlay: []string{s.URL}, OnStop: []string{s.URL}})
	if _, err := h.Admit(t.Context(), 41, request(nil)); err != nil {
		t.Fatal(err)
	}
	ended := request(func(r *proxy.Request) {
		r.Viewer = "007"
		r.UserAgent = proxy.NewUserAgent("vlc")
	})
	h.Left(41, ended, proxy.Usage{BytesOut: 900, Duration: 1500 * time.Millisecond})
	waittest.Eventually(t, "on_stop is called", func() bool { return len(s.calls("on_stop")) == 1 })
	for _, action := range []string{"on_play", "on_stop"} {
		got := s.calls(action)[0]
		want := map[string]string{
			"server_id": "peer1", "service_id": got["service_id"], "action": action, "client_id": "41", "ip": "192.0.2.7",
			"vhost": "__defaultVhost__", "app": "live", "tcUrl": "rtmp://cdn.example.com/live", "stream": "cam",
			"param": "?token=a&b=c", "stream_url": "/live/cam", "pageUrl": "http://example.com/p", "type": "rtmp-play", "clients": "1",
		}
		if action == "on_stop" {
			maps.Copy(want, map[string]string{
				"viewer": "007", "user_agent": "vlc", "from_peer": "false", "bytes_in": "0", "bytes_out": "900", "duration": "1.5",
			})
		}
		if !reflect.DeepEqual(got, want) || got["service_id"] == "" {
			t.Errorf("hook is sent %v; want %v", got, want)
		}
	}
}

func TestClientsCountsThePlayersAndThePublisher(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	h := open(t, hook.Config{OnPlay: []string{s.URL}, OnPublish: []string{s.URL}})
	h.IsPublished = func(s lb.Stream) bool { return s.Name == "cam" }
	admit := func(change func(*proxy.Request)) {
		t.Helper()
		if _, err := h.Admit(t.Context(), 1, request(change)); err != nil {
			t.Fatal(err)
		}
	}
	admit(func(r *proxy.Request) { r.Publish = true })
	admit(nil)
	admit(func(r *proxy.Request) { r.Protocol, r.Kind = lb.HTTP, "ts" })
	h.Left(1, request(nil), proxy.Usage{})
	admit(func(r *proxy.Request) { r.Protocol, r.Kind = lb.RTC, "whep" })
	admit(func(r *proxy.Request) { r.Stream.Name = "other" })
	var got []string
	for _, call := range append(s.calls("on_publish"), s.calls("on_play")...) {
		got = append(got, call["type"]+" "+call["clients"])
	}
	want := []string{"fmle-publish ", "rtmp-play 2", "ts-play 3", "rtc-play 3", "rtmp-play 1"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("type and clients = %q; want %q", got, want)
	}
}

func TestAnswers(t *testing.T) {
	for _, c := range []struct {
		status int
		body   string
		want   error
	}{
		{200, "0", nil},
		{200, `{"code": 0, "data": null}` + "\n", nil},
		{200, "1", proxy.ErrForbidden},
		{200, `{"code": 403}`, proxy.ErrForbidden},
		{401, "", proxy.ErrForbidden},
		{403, "0", proxy.ErrForbidden},
		{200, "", proxy.ErrNoDecision},
		{200, "null", proxy.ErrNoDecision},
		{200, "{}", proxy.ErrNoDecision},
		{200, "<html>", proxy.ErrNoDecision},
		{200, `{"code": "0"}`, proxy.ErrNoDecision},
		{200, `"0"`, proxy.ErrNoDecision},
		{302, "0", proxy.ErrNoDecision},
		{500, "0", proxy.ErrNoDecision},
	} {
		s := newServer(t, respond(c.status, c.body))
		h := open(t, hook.Config{OnPublish: []string{s.URL}})
		if _, err := h.Admit(t.Context(), 1, request(func(r *proxy.Request) { r.Publish = true })); !errors.Is(err, c.want) || (c.want == nil && err != nil) {
			t.Errorf("Admit after %d %q = %v; want %v", c.status, c.body, err, c.want)
		}
	}
}

func TestAllHooksHaveToAgree(t *testing.T) {
	yes := newServer(t, respond(200, "0"))
	no := newServer(t, respond(200, "7"))
	h := open(t, hook.Config{OnPlay: []string{yes.URL, no.URL}})
	if _, err := h.Admit(t.Context(), 1, request(nil)); !errors.Is(err, proxy.ErrForbidden) {
		t.Errorf("Admit = %v; want what the second says", err)
	}
}

func TestTimeoutAdmitsOnlyWithFailOpen(t *testing.T) {
	s := newServer(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	for _, open := range []struct {
		choice bool
		hooks  *hook.Hooks
	}{
		{false, open(t, hook.Config{OnPlay: []string{s.URL}, Timeout: 20 * time.Millisecond})},
		{true, open(t, hook.Config{OnPlay: []string{s.URL}, Timeout: 20 * time.Millisecond, FailOpen: true})},
	} {
		_, err := open.hooks.Admit(t.Context(), 1, request(nil))
		if admitted := err == nil; admitted != open.choice || (!admitted && !errors.Is(err, proxy.ErrNoDecision)) {
			t.Errorf("FailOpen %t: Admit = %v", open.choice, err)
		}
	}
}

func TestFailOpenStillCallsTheOtherHooks(t *testing.T) {
	dead := newServer(t, respond(500, ""))
	no := newServer(t, respond(200, "1"))
	yes := newServer(t, respond(200, "0"))
	for _, cached := range []time.Duration{0, time.Hour} {
		h := open(t, hook.Config{OnPublish: []string{dead.URL, no.URL}, OnPlay: []string{dead.URL, yes.URL}, Cache: cached, FailOpen: true})
		if _, err := h.Admit(t.Context(), 1, request(func(r *proxy.Request) { r.Publish = true })); !errors.Is(err, proxy.ErrForbidden) {
			t.Errorf("one is dead, one says no: Admit = %v; want ErrForbidden", err)
		}
		if _, err := h.Admit(t.Context(), 1, request(nil)); err != nil {
			t.Errorf("one is dead, one says yes: Admit = %v", err)
		}
	}
}

func TestPlayDecisionIsCached(t *testing.T) {
	for _, answer := range []string{"0", "1"} {
		s := newServer(t, respond(200, answer))
		h := open(t, hook.Config{OnPlay: []string{s.URL}, OnPublish: []string{s.URL}, Cache: time.Hour})
		ask := func(change func(*proxy.Request)) {
			if _, err := h.Admit(t.Context(), 1, request(change)); (err == nil) != (answer == "0") {
				t.Errorf("Admit = %v after answer %s", err, answer)
			}
		}
		ask(nil)
		ask(nil)
		if n := len(s.calls("on_play")); n != 1 {
			t.Errorf("hook was asked %d times about one player; want once", n)
		}
		ask(func(r *proxy.Request) { r.Query = "token=b" })
		ask(func(r *proxy.Request) { r.Client = netip.MustParseAddrPort("192.0.2.8:5000") })
		ask(func(r *proxy.Request) { r.Stream.Name = "other" })
		if n := len(s.calls("on_play")); n != 4 {
			t.Errorf("hook was asked %d times about four players; want 4", n)
		}
		for range 2 {
			ask(func(r *proxy.Request) { r.Publish = true })
		}
		if n := len(s.calls("on_publish")); n != 2 {
			t.Errorf("hook was asked %d times about two publishers; want twice", n)
		}
	}
}

func TestYesToAMasterIsNotCached(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	h := open(t, hook.Config{OnPlay: []string{s.URL}, Cache: time.Hour})

	for range 2 {
		_, _ = h.Admit(t.Context(), 1, request(func(r *proxy.Request) {
			r.Kind = proxy.KindHLS
			r.Show = ".over" // no encoder publishes a master
		}))
	}

	if n := len(s.calls("on_play")); n != 2 {
		t.Errorf("hook was asked %d times; want twice, since a rendition may have begun its next show", n)
	}
}

func TestQueueIsDrainedAtShutdown(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	h := hook.New("peer1", slog.New(slog.DiscardHandler), nil)
	h.Configure(hook.Config{OnUnpublish: []string{s.URL}, Timeout: proxytest.Timeout})
	const clients = 100
	publisher := request(func(r *proxy.Request) { r.Publish = true })
	for range clients {
		if _, err := h.Admit(t.Context(), 1, publisher); err != nil {
			t.Fatal(err)
		}
		h.Left(1, publisher, proxy.Usage{})
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if err := h.Run(ended); err != nil {
		t.Fatal(err)
	}
	if n := len(s.calls("on_unpublish")); n != clients {
		t.Errorf("the hook was notified of %d clients; want all %d", n, clients)
	}
}

// Sessions end shortly after the context of Run.
func TestSessionsEndingAtShutdownAreNotified(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	h := hook.New("peer1", slog.New(slog.DiscardHandler), nil)
	h.Configure(hook.Config{OnUnpublish: []string{s.URL}, Timeout: proxytest.Timeout})
	publisher := request(func(r *proxy.Request) { r.Publish = true })
	if _, err := h.Admit(t.Context(), 1, publisher); err != nil {
		t.Fatal(err)
	}
	ctx, end := context.WithCancel(t.Context())
	end()
	ended := make(chan error, 1)
	go func() { ended <- h.Run(ctx) }()
	select {
	case err := <-ended:
		t.Fatalf("Run = %v; want it to wait for the open session", err)
	case <-time.After(20 * time.Millisecond):
	}
	h.Left(1, publisher, proxy.Usage{})
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if n := len(s.calls("on_unpublish")); n != 1 {
		t.Errorf("the hook was notified of %d clients; want the one", n)
	}
}

func TestCreatedAllowsAndTcURLIsTheClients(t *testing.T) {
	const tcURL = "rtmp://cdn.example.com:1936/live?a=b"
	for body, want := range map[string]error{"0": nil, "\uFEFF{\"code\":0}": nil, `{"code":1}`: proxy.ErrForbidden} {
		s := newServer(t, respond(http.StatusCreated, body))
		_, err := open(t, hook.Config{OnPlay: []string{s.URL}}).Admit(t.Context(), 1, request(func(r *proxy.Request) { r.TcURL = tcURL }))
		if got := s.calls("on_play")[0]["tcUrl"]; !errors.Is(err, want) || got != tcURL {
			t.Errorf("201 %q = %v with tcUrl %s; want %v", body, err, got, want)
		}
	}
}

func TestRefusedPublisherCausesNoUnpublish(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	t.Run("until the queue is empty", func(t *testing.T) {
		h := open(t, hook.Config{OnUnpublish: []string{s.URL}})
		h.Left(1, request(func(r *proxy.Request) {
			r.Publish = true
			r.NeverPublished = true
		}), proxy.Usage{})
		h.Left(2, request(func(r *proxy.Request) { r.Publish = true }), proxy.Usage{})
	})
	if calls := s.calls("on_unpublish"); len(calls) != 1 || calls[0]["client_id"] != "2" {
		t.Errorf("calls = %v; want one, for client 2", calls)
	}
}

// A stream ID of SRT need not name a host.
func TestAddressWithoutAHostGetsItsVhost(t *testing.T) {
	s := newServer(t, respond(200, "0"))
	r := request(func(r *proxy.Request) {
		r.Protocol = lb.SRT
		r.TcURL = ""
		r.Host = ""
	})

	_, _ = open(t, hook.Config{OnPlay: []string{s.URL}}).Admit(t.Context(), 1, r)

	if got := s.calls("on_play")[0]["tcUrl"]; got != "srt://__defaultVhost__/live" {
		t.Errorf("tcUrl = %q", got)
	}
}

func TestFormatOfSRSDependsOnTheProtocol(t *testing.T) {
	for _, c := range []struct {
		protocol                 lb.Protocol
		kind, tcURL, want, want8 string
	}{
		{lb.RTMP, "rtmp", "rtmp://a:1935/live", "rtmp://a:1935/live ?token=a&b=c", "rtmp://a:1935/live ?token=a&b=c"},
		{lb.HTTP, "flv", "", "rtmp://__defaultVhost__/live ?token=a&b=c", "http://cdn.example.com/live ?token=a&b=c"},
		{lb.HTTP, "hls", "", "http://cdn.example.com/live ?token=a&b=c", "http://cdn.example.com/live ?token=a&b=c"},
		{lb.SRT, "srt", "", "srt://cdn.example.com/live b=c&vhost=cdn.example.com&token=a", "srt://cdn.example.com/live ?b=c&vhost=cdn.example.com&token=a"},
		{lb.RTC, "whep", "", " token=a&b=c", "webrtc://cdn.example.com/live ?token=a&b=c"},
		{lb.RTC, "whip", "webrtc://a/live", "webrtc://a/live ?token=a&b=c&upstream=rtc", "webrtc://a/live ?token=a&b=c&upstream=rtc"},
	} {
		s := newServer(t, respond(200, "0"))
		r := request(nil)
		r.Protocol = c.protocol
		r.Kind = proxy.Kind(c.kind)
		r.TcURL = c.tcURL
		r.Publish = c.kind == "whip"

		for _, format := range []hook.Format{hook.SRS, hook.Own, hook.SRS8} {
			_, _ = open(t, hook.Config{OnPlay: []string{s.URL}, OnPublish: []string{s.URL}, Format: format}).Admit(t.Context(), 1, r)
		}

		calls := s.calls("on_" + r.Direction())
		if got := calls[0]; got["tcUrl"]+" "+got["param"] != c.want || got["stream_id"] == "" || got["stream"] != "cam" {
			t.Errorf("%s as SRS: %v; want %s", c.kind, got, c.want)
		}
		if got := calls[1]; got["param"] != "?token=a&b=c" || got["stream_id"] != "" {
			t.Errorf("%s by default: %v", c.kind, got)
		}
		if got := calls[2]; got["tcUrl"]+" "+got["param"] != c.want8 {
			t.Errorf("%s as SRS 8: %v; want %s", c.kind, got, c.want8)
		}
	}
}

func TestOnlyTheOldFormatOfSRSNamesThePlaylist(t *testing.T) {
	for format, want := range map[hook.Format]string{hook.SRS: "cam http://a:8080/live", hook.OldSRS: "cam.m3u8 http://a/live"} {
		s := newServer(t, respond(200, "0"))
		r := request(nil)
		r.Protocol = lb.HTTP
		r.Kind = "hls"
		r.Host = "a:8080"

		_, _ = open(t, hook.Config{OnPlay: []string{s.URL}, Format: format}).Admit(t.Context(), 1, r)

		if got := s.calls("on_play")[0]; got["stream"]+" "+got["tcUrl"] != want {
			t.Errorf("as %s: %v; want %s", format, got, want)
		}
	}
}

func TestOwnCertificateNeedsTheSetting(t *testing.T) {
	s := httptest.NewTLSServer(respond(200, "0"))
	defer s.Close()

	h := open(t, hook.Config{})
	for _, takesAny := range []bool{true, false} {
		h.Configure(hook.Config{OnPlay: []string{s.URL}, AnyCertificate: takesAny, Timeout: proxytest.Timeout})
		if _, err := h.Admit(t.Context(), 1, request(nil)); (err == nil) != takesAny {
			t.Errorf("any certificate: %t; got %v", takesAny, err)
		}
	}
}

func TestFormatOfSRSAdmitsOnlyOnItsYes(t *testing.T) {
	for answer, isYes := range map[string]bool{"0": true, "{\"code\": 0}\n": true, "0\n": false, "\uFEFF0": false, `{"Code":0}`: false} {
		s := newServer(t, respond(200, answer))

		for format, asSRS := range map[hook.Format]bool{hook.SRS: true, hook.SRS8: true, hook.Own: false} {
			_, err := open(t, hook.Config{OnPlay: []string{s.URL}, Format: format}).Admit(t.Context(), 1, request(nil))
			if (err == nil) != (isYes || !asSRS) {
				t.Errorf("%q, as SRS %t: %v", answer, asSRS, err)
			}
		}
	}
}

func TestFormatOfSRSProxy(t *testing.T) {
	for _, test := range []struct {
		protocol          lb.Protocol
		host, query, want string
	}{
		{lb.RTMP, "tv.example", "b=1&a=2", "tv.example tv.example/live/cam rtmp://tv.example/live ?b=1&a=2"},
		{lb.RTMP, "10.0.0.1", "vhost=tv", "tv tv/live/cam rtmp://10.0.0.1/live ?vhost=tv"},
		{lb.HTTP, "10.0.0.1:8080", "b=1&a=x%20y", "__defaultVhost__ /live/cam http://10.0.0.1/live ?a=x+y&b=1"},
		{lb.HTTP, "localhost", "domain=tv.example", "tv.example tv.example/live/cam http://tv.example/live ?domain=tv.example"},
		{lb.RTC, "tv.example", "", "tv.example tv.example/live/cam http://tv.example/live "},
		{lb.SRT, "", "b=1&a=2", "__defaultVhost__ /live/cam srt://localhost/live ?b=1&a=2"},
	} {
		s := newServer(t, respond(200, "0"))
		r := request(nil)
		r.Protocol = test.protocol
		r.Host = test.host
		r.Query = test.query

		_, _ = open(t, hook.Config{OnPlay: []string{s.URL}, Format: hook.SRSProxy}).Admit(t.Context(), 1, r)

		call := s.calls("on_play")[0]
		if got := call["vhost"] + " " + call["stream_url"] + " " + call["tcUrl"] + " " + call["param"]; got != test.want {
			t.Errorf("%s at %q with %q: %s; want %s", test.protocol, test.host, test.query, got, test.want)
		}
	}
}
