package srs_test

import (
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"srsx/lb"
	"srsx/proxy/origin/kind"
	"srsx/proxy/origin/srs"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/uplink"
)

// A shared list may still have the publisher of a peer that was killed. Its encoder must not wait for a proof.
func TestPublisherThatHasLeftIsNotClosed(t *testing.T) {
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete {
			t.Error("the peer has gone through the whole proof")
		}

		_, _ = io.WriteString(w, `{"code":2049}`)
	}))
	defer api.Close()

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	go playOneFrame(ln)

	client := kind.Client{
		Origin:    lb.Origin{Endpoints: lb.Endpoints{RTMP: []string{ln.Addr().String()}, API: []string{api.Listener.Addr().String()}}},
		Transport: uplink.NewTransport(new(uplink.Dialer).DialForCheck, &http.Transport{}),
	}

	err = srs.Kind{}.NewWorkarounds(nil, nil).DropOrphan(t.Context(), client, kind.Stream{Path: "live/cam", Publisher: "c1"})
	if err == nil {
		t.Error("DropOrphan claims to have closed it")
	}
}

func playOneFrame(ln net.Listener) {
	tcp, err := ln.Accept()
	if err != nil {
		return
	}
	defer tcp.Close()

	conn := rtmpwire.NewConn(tcp, 0)
	if rtmpwire.Accept(conn) == nil {
		_ = conn.Send(&rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: 6, StreamID: 1, Body: []byte{0x17, 1}})
		_, _ = io.Copy(io.Discard, tcp)
	}
}
