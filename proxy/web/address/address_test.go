package address_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/lb/local"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
	"srsx/proxy/web/address"
)

func live(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }

// bookOf returns the book of a proxy with one origin of each kind.
func bookOf(t *testing.T, kinds ...string) address.Book {
	t.Helper()
	b := local.New(local.Config{Peer: "peer1", Probe: func(context.Context, lb.Origin) error { return nil }})
	t.Cleanup(func() { _ = b.Close() })

	at := []string{"127.0.0.1:1"}
	for _, name := range kinds {
		origin := lb.Origin{ID: lb.OriginID(name), IP: "127.0.0.1", Weight: lb.DefaultWeight, Static: true, Incarnation: lb.Incarnation{Server: name}}
		origin.Endpoints = lb.Endpoints{RTMP: at, HTTP: at, API: at, SRT: at, RTC: at}
		if name == "nginx-rtmp" {
			origin.Endpoints = lb.Endpoints{RTMP: at, HTTP: at}
		}
		if name == "generic" {
			origin.Endpoints = lb.Endpoints{RTMP: at, RTSP: at}
		}
		if err := b.Register(t.Context(), lb.Registration{Origin: origin, Replace: true}); err != nil {
			t.Fatal(err)
		}
	}

	return address.Book{Balancer: b, ProfileOf: func(o lb.Origin) kind.Profile {
		k, _ := detect.Named(string(o.ID))
		return kind.Profile{Dialect: k.Dialect(kind.Identity{})}
	}}
}

func TestOnlyServedAddressesAreHandedOut(t *testing.T) {
	for _, c := range []struct {
		origins       string
		edge, publish bool
		want          string
	}{
		{origins: "", want: "rtmp flv hls whep srt rtsp"},
		{origins: "srs", want: "rtmp flv hls whep srt"},
		{origins: "mediamtx", want: "rtmp hls whep srt"},
		{origins: "srs mediamtx", want: "rtmp hls whep srt"},
		{origins: "srs mediamtx", edge: true, want: "rtmp flv hls whep srt rtsp"},
		{origins: "srs", edge: true, publish: true, want: "rtmp whip srt"},
		{origins: "generic", publish: true, want: "rtmp rtsp"},
		{origins: "nginx-rtmp", want: "rtmp hls"},
		{origins: "nginx-rtmp", publish: true, want: "rtmp"},
		{origins: "nginx-rtmp srs", publish: true, want: "rtmp whip srt"},
	} {
		book := bookOf(t, strings.Fields(c.origins)...)
		book.Edge = c.edge

		var kinds []string
		for _, a := range book.Lasting(address.Request{Stream: live("cam"), Publish: c.publish}) {
			kinds = append(kinds, a.Kind)
		}
		if got := strings.Join(kinds, " "); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestSpellingOfNames(t *testing.T) {
	book := bookOf(t, "mediamtx")
	for name, want := range map[string]string{
		"cam":       "/live/cam?k=1 /live/cam.m3u8?k=1 /rtc/v1/whep/?app=live&stream=cam&k=1 ?streamid=#!::r=live/cam,k=1,m=request",
		"a_stream":  "/live/a_stream?k=1 /live/a_stream/index.m3u8?k=1 /rtc/v1/whep/?app=live&stream=a_stream&k=1 ?streamid=#!::r=live/a_stream,k=1,m=request",
		"a(1),b":    "/live/a(1),b?k=1 /live/a(1),b.m3u8?k=1",
		"it's%41":   "/live/it's%41?k=1 /live/it's%41.m3u8?k=1 /live/it's%41/whep?k=1",
		"\xb2\xa5?": "/live/%B2%A5%3F.m3u8?k=1 /rtc/v1/whep/?app=live&stream=%B2%A5%3F&k=1",
	} {
		var rests []string
		for _, a := range book.Lasting(address.Request{Stream: live(name), Query: "k=1"}) {
			rests = append(rests, a.Rest)
		}
		if got := strings.Join(rests, " "); got != want {
			t.Errorf("%q: got %s; want %s", name, got, want)
		}
	}
}

func TestStreamNamedIndexGetsItsFolder(t *testing.T) {
	list := bookOf(t, "nginx-rtmp").Lasting(address.Request{Stream: live("index")})
	if got := list[len(list)-1].Rest; got != "/live/index/index.m3u8" {
		t.Errorf("HLS is at %s; want the stream's folder", got)
	}
}

func TestOnlyOperatorsLearnThatAStreamIsLive(t *testing.T) {
	book := bookOf(t, "srs", "mediamtx")
	ask := func(serve http.HandlerFunc) string {
		w := httptest.NewRecorder()
		serve(w, httptest.NewRequest(http.MethodGet, "/?stream="+live("cam").String(), http.NoBody))
		return w.Body.String()
	}
	before := ask(book.ServePublic)

	if _, err := book.Balancer.Acquire(t.Context(), lb.Want{Stream: live("cam"), Publish: true}); err != nil {
		t.Fatal(err)
	}

	if after := ask(book.ServePublic); after != before || !strings.Contains(after, "partial") {
		t.Errorf("a visitor gets %s, and then %s; want a partial address in both", before, after)
	}
	if got := ask(book.ServeOperator); strings.Contains(got, "partial") {
		t.Errorf("an operator gets %s; want the addresses of one origin", got)
	}
}
