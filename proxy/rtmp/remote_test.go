package rtmp_test

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"strings"
	"testing"

	"srsx/lb"
	"srsx/proxy/media/splice"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/listen"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// remoteAt dials the addresses that stand for some hosts, and no other.
func remoteAt(hosts map[string]string) rtmp.Remote {
	return rtmp.Remote{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if hosts[address] == "" {
			return nil, errors.New(address + " is not allowed")
		}
		return (&net.Dialer{}).DialContext(ctx, network, hosts[address])
	}}
}

func writeTags(p *rtmp.Publisher, tags ...mediatest.Tag) error {
	var messages []splice.Message
	for _, tag := range tags {
		messages = append(messages, splice.Message{Type: tag.Type, Timestamp: tag.Timestamp, Data: tag.Data})
	}
	return p.Write(messages)
}

func TestRemoteAddressesReachTheServerAsWritten(t *testing.T) {
	for path, want := range map[string]string{
		"live/cam":                "live cam",
		"live/inst/cam?k=a/b%2Fc": "live/inst cam?k=a/b%2Fc",
		"live?vhost=v/cam":        "live?vhost=v cam",
	} {
		origin := origintest.Start(t, origintest.Config{})
		p, err := remoteAt(map[string]string{"cdn:1935": origin.RTMP()}).Publish(t.Context(), "rtmp://cdn/"+path)
		if err != nil {
			t.Fatal(err)
		}
		_ = p.Close()
		seen := origin.Seen("publish")[0]
		if got := seen.App + " " + seen.Name; got != want || seen.TCURL != "rtmp://cdn/"+seen.App {
			t.Errorf("%s: the server saw %q at %s; want %q", path, got, seen.TCURL, want)
		}
	}
}

func TestRemotePublishAndPlayOverTLS(t *testing.T) {
	p := start(t, origintest.Script{}, nil)
	serverTLS, clientTLS := tlstest.Configs(t)
	secure := p.Serve(t, listen.Config{}, func(ctx context.Context, ln net.Listener) error {
		return rtmp.NewServer(rtmp.Config{Opener: p.Router}).Serve(ctx, tls.NewListener(ln, serverTLS))
	})
	remote := remoteAt(map[string]string{clientTLS.ServerName + ":443": secure})
	address := "rtmps://" + clientTLS.ServerName + "/live/cam"
	_, err := remote.Publish(t.Context(), address)
	if err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Fatalf("with an unknown authority: %v", err)
	}
	remote.TLS = clientTLS
	publisher, err := remote.Publish(t.Context(), address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = publisher.Close() }()
	pattern := mediatest.NewPattern("cam")
	sent := append(pattern.Head(), pattern.Next())
	err = writeTags(publisher, sent...)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	feed, err := remote.Play(ctx, address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = feed.Close() }()
	for len(sent) > 0 {
		m, err := feed.Next()
		if err != nil {
			t.Fatalf("%v, before %q", err, sent[0].Data)
		}
		if string(m.Data) == string(sent[0].Data) {
			sent = sent[1:]
		}
	}
}

func TestRemoteRefusalsAndRedirects(t *testing.T) {
	origin := origintest.Start(t, origintest.Config{Script: origintest.Script{
		RefusePublish: &origintest.Status{Code: "NetStream.Publish.BadName", Description: "wrong key"},
		RefusePlay:    &origintest.Status{Code: "NetConnection.Connect.Rejected", Redirect: "rtmp://private/live"},
	}})
	remote := remoteAt(map[string]string{"cdn:1935": origin.RTMP()})
	_, err := remote.Publish(t.Context(), "rtmp://cdn/live/cam")
	if err == nil || err.Error() != "server refused publish: NetStream.Publish.BadName wrong key" {
		t.Errorf("publish: %v", err)
	}
	feed, err := remote.Play(t.Context(), "rtmp://cdn/live/cam")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = feed.Close() }()
	for err == nil {
		_, err = feed.Next()
	}
	if err.Error() != "private:1935 is not allowed" {
		t.Errorf("after a redirect: %v; want the dialer's refusal", err)
	}
}

func TestLocalPublisherOutlivesItsOrigin(t *testing.T) {
	origins := map[lb.OriginID]*origintest.Origin{"a": origintest.Start(t, origintest.Config{}), "b": origintest.Start(t, origintest.Config{})}
	p := startPeer(t, nil, routertest.StaticOrigin("a", origins["a"].RTMP(), ""), routertest.StaticOrigin("b", origins["b"].RTMP(), ""))
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	publisher, err := rtmp.NewServer(rtmp.Config{Opener: p.Router}).Publish(t.Context(), stream, "")
	if err != nil {
		t.Fatal(err)
	}
	pattern := mediatest.NewPattern("cam")
	err = writeTags(publisher, append(pattern.Head(), pattern.Next())...)
	_, first, _ := p.Balancer.Lookup(stream)
	origins[first.ID].Kill()
	delete(origins, first.ID)
	for _, next := range origins {
		waittest.Eventually(t, "the next origin has the stream", func() bool {
			err = errors.Join(err, writeTags(publisher, pattern.Next()))
			return next.Streams() == 1
		})
	}
	err = errors.Join(err, publisher.Unpublish(), publisher.Close())
	if err != nil || p.Sessions() != 0 || len(p.Log.Lines("session ended", "client=127.0.0.1:0")) != 1 {
		t.Errorf("%v; %d sessions are left; want one that has ended", err, p.Sessions())
	}
}

func TestLocalPublisherIsLostWithoutAnUnpublish(t *testing.T) {
	p := start(t, origintest.Script{}, nil)
	server := rtmp.NewServer(rtmp.Config{Opener: p.Router})
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
	publisher, err := server.Publish(t.Context(), stream, "")
	if err != nil {
		t.Fatal(err)
	}
	_, err = server.Publish(t.Context(), stream, "")
	if err == nil || p.Sessions() != 1 {
		t.Errorf("a second publisher: %v, with %d sessions; want a refusal that leaves one", err, p.Sessions())
	}
	_ = publisher.Close()
	if len(p.Log.Lines("publisher lost")) != 1 {
		t.Error("the session did not end as a lost publisher")
	}
}
