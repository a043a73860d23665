package edge_test

import (
	"context"
	"errors"
	"net"
	"strconv"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
)

// directSession is a session with the origin itself. Its Dial always fails.
type directSession struct{ proxy.Session }

var errDirect = errors.New("the origin itself was asked")

func (directSession) Origin() lb.Origin                                           { return lb.Origin{ID: "o"} }
func (directSession) Dial(context.Context) (net.Conn, error)                      { return nil, errDirect }
func (directSession) Unreachable(_ context.Context, _ lb.Origin, err error) error { return err }

type directOpener struct{}

func (directOpener) Open(context.Context, proxy.Request) (proxy.Session, error) {
	return directSession{}, nil
}

// listening returns peers by name that accept connections.
func listening(t *testing.T, names ...string) (peers []edge.Peer, stop map[string]func()) {
	t.Helper()
	stop = make(map[string]func())
	for _, name := range names {
		ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ln.Close() })
		peers = append(peers, edge.Peer{Name: name, Endpoints: lb.Endpoints{RTMP: []string{ln.Addr().String()}}})
		stop[name] = func() { _ = ln.Close() }
	}
	return peers, stop
}

func TestViaFailsOverToOtherPeersThenTheOrigin(t *testing.T) {
	peers, stop := listening(t, "a", "b", "c")
	v := edge.NewVia(directOpener{}, func() []edge.Peer { return peers })
	request := proxy.Request{Stream: cam, Protocol: lb.RTMP}
	nameOf := func(endpoint string) string {
		for _, p := range peers {
			if p.Endpoints.RTMP[0] == endpoint {
				return p.Name
			}
		}
		return "the origin"
	}
	reach := func() (name string, err error) {
		session, err := v.Open(t.Context(), request)
		if err != nil {
			t.Fatal(err)
		}
		conn, err := session.Dial(t.Context())
		if err != nil {
			return "the origin", err
		}
		defer conn.Close()
		if conn.RemoteAddr().String() != session.Origin().Endpoints.RTMP[0] {
			t.Error("the session's origin is not where it has connected to")
		}
		return nameOf(conn.RemoteAddr().String()), nil
	}
	seen := make(map[string]bool)
	for range peers {
		first, err := reach()
		again, _ := reach()
		if err != nil || first != again || seen[first] {
			t.Fatalf("a stream comes by %s, then by %s (%v); want one peer that is there", first, again, err)
		}
		seen[first] = true
		stop[first]()
	}
	if _, err := reach(); !errors.Is(err, errDirect) {
		t.Errorf("without any peer = %v; want the origin itself", err)
	}
}

func TestStreamsAreSpreadOverPeersAndStay(t *testing.T) {
	peers, _ := listening(t, "peer1", "peer2", "peer3", "peer4")
	live := peers[:3]
	v := edge.NewVia(directOpener{}, func() []edge.Peer { return live })
	by := func(n int) string {
		stream := cam
		stream.Name = "cam" + strconv.Itoa(n)
		session, err := v.Open(t.Context(), proxy.Request{Stream: stream, Protocol: lb.RTMP})
		if err != nil {
			t.Fatal(err)
		}
		return session.Origin().Endpoints.RTMP[0]
	}
	const streams = 1000
	before := make([]string, streams)
	counts := make(map[string]int)
	for n := range streams {
		before[n] = by(n)
		counts[before[n]]++
	}
	for _, p := range live {
		if got := counts[p.Endpoints.RTMP[0]]; got < 250 || got > 420 {
			t.Errorf("%s has %d of %d streams; want about a third", p.Name, got, streams)
		}
	}
	live = peers
	for n := range streams {
		if now := by(n); now != before[n] && now != peers[3].Endpoints.RTMP[0] {
			t.Fatal("a new peer has moved a stream from one old peer to another")
		}
	}
}

func TestViaSharesTheStreamsAmongNearPeers(t *testing.T) {
	peers, stop := listening(t, "near", "next door", "far")
	peers[0].RoundTrip = time.Millisecond
	peers[1].RoundTrip = 3 * time.Millisecond
	peers[2].RoundTrip = 100 * time.Millisecond
	v := edge.NewVia(directOpener{}, func() []edge.Peer { return peers })
	reached := func() map[lb.OriginID]int {
		counts := make(map[lb.OriginID]int)
		for i := range 30 {
			session, err := v.Open(t.Context(), proxy.Request{Stream: lb.Stream{App: "live", Name: strconv.Itoa(i)}, Protocol: lb.RTMP})
			if err != nil {
				t.Fatal(err)
			}
			if conn, err := session.Dial(t.Context()); err == nil {
				_ = conn.Close()
			}
			counts[session.Origin().ID]++
		}
		return counts
	}
	if counts := reached(); counts["near"] == 0 || counts["next door"] == 0 || counts["far"] > 0 {
		t.Errorf("pulls went to %v; want both near peers", counts)
	}
	stop["near"]()
	stop["next door"]()
	if counts := reached(); counts["far"] != 30 {
		t.Errorf("without the near peers, pulls went to %v", counts)
	}
}
