package rtmp_test

import (
	"cmp"
	"crypto/tls"
	"encoding/binary"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy/rtmp"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
	"srsx/proxy/transport/tlsconn"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/tlstest"
	"srsx/test/kit/waittest"
)

// show is the stream "s" through a peer with two origins. The test sends each frame itself.
type show struct {
	*peer
	t       *testing.T
	origins map[lb.OriginID]*origintest.Origin
	trust   *tls.Config
	variant variant

	encoder, player *rtmpwire.Conn
	sent            uint32 // frames
	played          uint32 // the last frame
	playedAt        uint32
}

// variant is a kind of client.
type variant struct {
	tls        bool
	spareIDs   uint32 // streams created and not used, so that the IDs differ at the origin
	firstStamp uint32
	audioOnly  bool
}

const group = 5 // frames

var showStream = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}

func newShow(t *testing.T, v variant, config routing.Config) *show {
	t.Helper()
	s := &show{t: t, variant: v, origins: make(map[lb.OriginID]*origintest.Origin)}
	var origins []lb.Origin
	for _, id := range []lb.OriginID{"a", "b"} {
		s.origins[id] = origintest.Start(t, origintest.Config{ZeroTime: id == "b"})
		origins = append(origins, routertest.StaticOrigin(id, s.origins[id].RTMP(), ""))
	}
	config.PlaceTimeout = cmp.Or(config.PlaceTimeout, testTimeout)
	s.peer = &peer{Fixture: routertest.New(t, config, origins...)}
	port := listen.Config{Name: "rtmp"}
	if v.tls {
		ca := tlstest.NewCA(t)
		file := filepath.Join(t.TempDir(), "h.pem")
		ca.Issue(t, file, "h")
		pair, err := tls.LoadX509KeyPair(file, file)
		if err != nil {
			t.Fatal(err)
		}
		port.TLS = tlsconn.NewServer(tlsconn.Config{TLS: &tls.Config{Certificates: []tls.Certificate{pair}}})
		s.trust = ca.Trust("h")
	}
	s.addr = s.Serve(t, port, rtmp.NewServer(rtmp.Config{Opener: s.Router, NodeID: "n1", StepTimeout: testTimeout}).Serve)
	s.startEncoder()
	s.player = s.connect("play")
	s.step()
	return s
}

func (s *show) connect(verb string) *rtmpwire.Conn {
	conn := s.dialTCP(s.t)
	if s.trust != nil {
		conn = tls.Client(conn, s.trust)
	}
	if err := rtmpwire.Connect(conn); err != nil {
		s.t.Fatal(err)
	}
	c := rtmpwire.NewConn(conn, testTimeout)
	send(s.t, c, connectCommand())
	for range s.variant.spareIDs + 1 {
		send(s.t, c, command("createStream", 2, 0))
	}
	send(s.t, c, command(verb, 3, s.variant.spareIDs+1, "s?token=1"))
	for code := ""; !strings.HasSuffix(code, ".Start"); {
		code = receiveStatus(s.t, c)
	}
	return c
}

func (s *show) startEncoder() {
	s.encoder = s.connect("publish")
	for _, tag := range mediatest.NewPattern("s").Head() {
		if tag.Type != rtmpwire.TypeVideo || !s.variant.audioOnly {
			s.encoder.Queue(s.message(tag.Type, tag.Data))
		}
	}
}

func (s *show) message(kind uint8, body []byte) *rtmpwire.Message {
	return &rtmpwire.Message{Type: kind, CSID: 4, StreamID: s.variant.spareIDs + 1, Timestamp: s.variant.firstStamp + 40*s.sent, Body: body}
}

// frame returns the next frame, which has its number and takes several chunks.
func (s *show) frame() *rtmpwire.Message {
	kind := uint8(rtmpwire.TypeVideo)
	first := byte(0x27)
	if s.variant.audioOnly {
		kind = rtmpwire.TypeAudio
		first = 0xaf
	} else if s.sent%group == 0 {
		first = 0x17
	}
	s.sent++
	return s.message(kind, slices.Concat([]byte{first, 1}, u32(s.sent), make([]byte, 500)))
}

func (s *show) sendFrame() {
	if err := s.encoder.Send(s.frame()); err != nil {
		s.t.Fatalf("the encoder was cut: %v", err)
	}
}

// step sends a frame and requires that the player gets it, with nothing that shows a change.
func (s *show) step() {
	s.t.Helper()
	for s.sendFrame(); s.played != s.sent; {
		m, err := s.player.ReadMessage()
		switch {
		case err != nil:
			s.t.Fatalf("the player lacks frame %d: %v", s.sent, err)
		case s.played == 0 && (m.Type == rtmpwire.TypeData || len(m.Body) != 506): // the start
		case len(m.Body) != 506 || binary.BigEndian.Uint32(m.Body[2:]) != s.sent || m.StreamID != s.variant.spareIDs+1:
			s.t.Fatalf("got type %d on stream %d, %.80q; want frame %d", m.Type, m.StreamID, m.Body, s.sent)
		case s.played > 0 && m.Timestamp-s.playedAt-1 > 40*group:
			s.t.Fatalf("frame %d is at %d after %d", s.sent, m.Timestamp, s.playedAt)
		default:
			s.played = s.sent
			s.playedAt = m.Timestamp
		}
	}
}

// runUntil keeps the stream going without a loss.
func (s *show) runUntil(what string, done func() bool) {
	s.t.Helper()
	waittest.Eventually(s.t, what, func() bool {
		time.Sleep(30 * time.Millisecond) // about the frame rate
		s.step()
		return done()
	})
}

// resume sends the rest of a group, which the player must not get, and then a whole one.
func (s *show) resume() {
	s.t.Helper()
	for s.sent%group != 0 && !s.variant.audioOnly {
		s.sendFrame()
	}
	for range group + 1 {
		s.step()
	}
}

// placed returns the stream's origin and the other one.
func (s *show) placed() (own, other lb.OriginID) {
	if p, _, _ := s.Balancer.Lookup(showStream); p.Origin == "a" {
		return "a", "b"
	}
	return "b", "a"
}

// move moves the stream while it runs.
func (s *show) move(to lb.OriginID) error {
	s.t.Helper()
	result := make(chan error, 1)
	go func() { result <- s.Balancer.Move(s.t.Context(), showStream, to) }()
	s.runUntil("the move is decided", func() bool { return len(result) > 0 })
	return <-result
}

// requireQuietEncoder checks that the encoder has got no status, and that its ping is answered.
func (s *show) requireQuietEncoder() {
	s.t.Helper()
	_ = s.encoder.Send(rtmpwire.Event(rtmpwire.EventPing, 7)) // the read fails too
	if m, err := s.encoder.ReadMessage(); err != nil || !m.IsEvent(rtmpwire.EventPong) {
		s.t.Fatalf("the encoder got %v, %v; want only a pong", m, err)
	}
}
