package srs_test

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/origin/detect"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// fakeOrigin reports a version, and records the RTMP commands that it gets.
type fakeOrigin struct {
	lb.Origin
	mu    sync.Mutex
	heard []string // guarded by mu
}

func startOrigin(t *testing.T, major, revision int) *fakeOrigin {
	t.Helper()
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"code":0,"data":{"major":%d,"minor":0,"revision":%d}}`, major, revision)
	}))
	t.Cleanup(api.Close)
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	o := &fakeOrigin{}
	o.Endpoints = lb.Endpoints{RTMP: []string{ln.Addr().String()}, HTTP: []string{api.Listener.Addr().String()}}
	go func() {
		for conn, err := ln.Accept(); err == nil; conn, err = ln.Accept() {
			o.serve(rtmpwire.NewConn(conn, 0))
		}
	}()
	return o
}

func (o *fakeOrigin) serve(conn *rtmpwire.Conn) {
	defer conn.Close()
	if rtmpwire.Accept(conn) != nil {
		return
	}
	for m, err := conn.ReadMessage(); err == nil; m, err = conn.ReadMessage() {
		command, _ := rtmpwire.ParseCommand(m)
		object, _ := command.Object.(rtmpwire.Object)
		o.mu.Lock()
		o.heard = append(o.heard, command.Name+" "+object.Text("tcUrl")+command.Text(0))
		o.mu.Unlock()
		conn.QueueCommand(command.Result(nil))
	}
}

func (o *fakeOrigin) commands() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Clone(o.heard)
}

func newNamer() *srs.Namer {
	return srs.NewNamer(detect.New(detect.Config{
		Configured: func(lb.Origin) kind.Kind { return nil }, Credentials: func(lb.Origin) kind.Credentials { return "" },
	}), &uplink.Dialer{})
}

var viewer = proxy.Request{
	Stream: lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}, Host: "tv.example", Protocol: lb.HTTP, Kind: "flv", Movable: true,
}

func TestOnlyAffectedVersionsHearTheName(t *testing.T) {
	for version, affected := range map[[2]int]bool{
		{5, 213}: false, {6, 154}: false, {6, 155}: true, {6, 157}: true, {6, 158}: false,
		{7, 13}: false, {7, 14}: true, {7, 18}: true, {7, 19}: false,
	} {
		o := startOrigin(t, version[0], version[1])
		_ = newNamer().BeforeDial(t.Context(), o.Origin, viewer)
		var want []string
		if affected {
			want = []string{"connect rtmp://tv.example/live", "releaseStream cam", "FCPublish cam"}
		}
		if got := o.commands(); !slices.Equal(got, want) {
			t.Errorf("SRS %d.0.%d heard %q; want %q", version[0], version[1], got, want)
		}
	}
}

func TestOnlyLiveBodiesNeedTheName(t *testing.T) {
	o := startOrigin(t, 7, 18)
	hls := viewer
	hls.Kind = "hls"
	recording := viewer
	recording.Movable = false
	rtmp := viewer
	rtmp.Protocol = lb.RTMP
	for _, r := range []proxy.Request{hls, recording, rtmp} {
		_ = newNamer().BeforeDial(t.Context(), o.Origin, r)
	}
	if got := o.commands(); len(got) > 0 {
		t.Errorf("the origin heard %q; want nothing", got)
	}
}

// The origin may have restarted between the two viewers.
func TestLaterViewerAnnouncesAgain(t *testing.T) {
	o := startOrigin(t, 7, 18)
	namer := newNamer()

	for range 2 {
		_ = namer.BeforeDial(t.Context(), o.Origin, viewer)
	}

	if got := o.commands(); len(got) != 6 {
		t.Errorf("the origin heard %q; want two announcements", got)
	}
}
