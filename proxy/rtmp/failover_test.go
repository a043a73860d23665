package rtmp_test

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/rtmp"
	"srsx/proxy/session/outcome"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/waittest"
)

func TestSessionsOutliveAMoveAndADeath(t *testing.T) {
	t.Parallel()
	for name, v := range map[string]variant{
		"plain": {}, "other stream IDs": {spareIDs: 1}, "TLS": {tls: true}, "audio only": {audioOnly: true},
		"extended timestamps": {firstStamp: 0xffffff - 400},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newShow(t, v, routing.Config{})
			first, second := s.placed()
			if err := s.move(second); err != nil {
				t.Fatal(err)
			}
			s.runUntil("the first origin is empty", func() bool { return s.origins[first].Streams() == 0 })
			s.origins[second].Kill()
			waittest.Eventually(t, "published again", func() bool { return s.origins[first].Publishing("live/s") })
			s.resume()
			s.requireQuietEncoder()
			if seen := s.origins[first].Seen("publish"); len(seen) != 2 || seen[1].Name != "s?token=1" || seen[1].TCURL != "rtmp://h/live" {
				t.Errorf("the origin saw %+v; want the encoder's own publish twice", seen)
			}
		})
	}
}

func TestMoveInTheMiddleOfAFrameLosesNothing(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	_, next := s.placed()
	b := s.frame().AppendChunks(nil, 128)
	_, _ = s.encoder.Conn.Write(b[:200])
	go func() { _ = s.Balancer.Move(t.Context(), showStream, next) }()
	waittest.Eventually(t, "published twice", func() bool { return s.origins[next].Publishing("live/s") })
	_, _ = s.encoder.Conn.Write(b[200:])
	if m, err := s.player.ReadMessage(); err != nil || !bytes.HasPrefix(m.Body[2:], u32(s.sent)) {
		t.Fatalf("got %v, %v; want the frame", m, err)
	}
	s.step()
}

func TestRefusalByTheNextOrigin(t *testing.T) {
	t.Parallel()
	ledger := outcome.NewLedger()
	s := newShow(t, variant{}, routing.Config{Outcomes: ledger})
	own, other := s.placed()
	s.origins[other].Behave(origintest.Script{RefusePublish: &origintest.Status{Code: "NetStream.Publish.Denied"}})
	if err := s.move(other); err == nil {
		t.Error("the move succeeded")
	}
	s.step()
	s.requireQuietEncoder()
	s.origins[own].Kill()
	if code := receiveStatus(t, s.encoder); code != "NetStream.Publish.Denied" {
		t.Errorf("the encoder got %s; want the origin's refusal", code)
	}

	_ = s.encoder.Close()
	waittest.Eventually(t, "status counts the encoder as cut", func() bool {
		return slices.ContainsFunc(ledger.Failures(), func(g outcome.Group) bool { return g.Publish && g.Outcome == outcome.Cut })
	})
}

func TestClientsAreToldWhenNoOriginIsLeft(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{PlaceTimeout: 2 * time.Second})
	own, other := s.placed()
	s.origins[other].Kill()
	s.origins[own].Kill()
	if encoder, player := receiveStatus(t, s.encoder), receiveStatus(t, s.player); encoder != "NetStream.Publish.Rejected" ||
		player != "NetStream.Play.UnpublishNotify" {
		t.Errorf("the encoder got %s, the player %s", encoder, player)
	}
}

func TestEncoderIsAcknowledgedWithoutAnOrigin(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	_ = s.encoder.Send(&rtmpwire.Message{Type: rtmpwire.TypeWindowAckSize, CSID: 2, Body: u32(100_000)})
	s.step()
	own, other := s.placed()
	s.origins[other].Kill()
	s.origins[own].Kill()
	waittest.Eventually(t, "the loss is seen", func() bool { return len(s.Log.Lines("origin ejected")) > 0 })
	_ = s.encoder.Send(s.message(rtmpwire.TypeVideo, make([]byte, 200_000)))
	for reader := rtmpwire.NewReader(bufio.NewReader(s.encoder)); ; {
		if m, err := reader.Read(); err != nil {
			t.Fatal(err)
		} else if m.Type == rtmpwire.TypeAck && binary.BigEndian.Uint32(m.Body) > 100_000 {
			return
		}
	}
}

func TestHungCopyDoesNotStallTheOther(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	_, other := s.placed()
	s.Balancer.SetPolicy(fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: 2}}})
	s.runUntil("the copy is live", func() bool {
		p, _, _ := s.Balancer.Lookup(showStream)
		return p.StateOn(other) == lb.Live
	})
	s.origins[other].Hang()
	defer s.origins[other].Resume()
	s.encoder.UseLargeChunks()
	for range 40 { // more than the sockets and the backlog hold
		deadline := time.Now().Add(testTimeout) // for each frame, since the race detector makes them slow
		_ = s.encoder.SetDeadline(deadline)
		_ = s.player.SetDeadline(deadline)
		_ = s.encoder.Send(s.message(rtmpwire.TypeVideo, make([]byte, 512<<10)))
		if _, err := s.player.ReadMessage(); err != nil {
			t.Fatal(err)
		}
	}
	s.step()
	s.requireQuietEncoder()
}

func TestLostCopyIsRepairedAfterItsPlayersHaveMoved(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	own, other := s.placed()
	isLive := func(id lb.OriginID) bool {
		p, _, _ := s.Balancer.Lookup(showStream)
		return p.StateOn(id) == lb.Live
	}
	s.Balancer.SetPolicy(fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: 2}}})
	s.runUntil("the copy is live", func() bool { return isLive(other) })
	killed := time.Now()
	s.origins[own].Kill()
	waittest.Eventually(t, "the lost copy is dropped", func() bool { return !isLive(own) })
	if took := time.Since(killed); took < proxy.PlayersFirst {
		t.Errorf("the copy was dropped after %v; want %v for the players first", took, proxy.PlayersFirst)
	}
	s.requireQuietEncoder()
}

// An origin that sees no key frames keeps many GOPs for a new player.
func TestLongCacheOfACopyIsNotRepeated(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	own, other := s.placed()
	s.Balancer.SetPolicy(fsm.Policy{Rules: []fsm.Rule{{Match: "*/*/*", Copies: 2}}})
	s.runUntil("the copy is live", func() bool {
		p, _, _ := s.Balancer.Lookup(showStream)
		return p.StateOn(other) == lb.Live
	})

	recoveryPoint := []byte{0x27, 1, 0, 0, 0, 0, 0, 0, 3, 6, 6, 0x80}
	play := func() {
		s.sent += group
		body := slices.Concat(recoveryPoint, u32(5), []byte{0x41}, u32(s.sent))
		_ = s.encoder.Send(s.message(rtmpwire.TypeVideo, body)) // the player's read fails too

		m, err := s.player.ReadMessage()
		if err != nil || !bytes.Equal(m.Body, body) {
			t.Fatalf("got %v, %v; want frame %d", m, err, s.sent)
		}
	}

	for range 20 {
		play()
	}

	s.origins[own].Kill()
	play()
}

func TestPlayerGetsNoTornFrame(t *testing.T) {
	t.Parallel()
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Play.Start")
		s.media(0, 0, 6, rtmpwire.TypeVideo, s.body(1000, 0x17, 1))
		_, _ = conn.Write(s.Bytes()[:s.Len()-10])
		_ = conn.(*net.TCPConn).CloseWrite() //nolint:errcheck // always TCP
	})
	got := playAll(t, startPeer(t, nil, origin.origin()).addr)
	if len(got) != 2 || !bytes.Contains(got[1].Body, []byte("UnpublishNotify")) {
		t.Errorf("got %s; want the start and the end", mediatest.List(got))
	}
}

// nginx-rtmp tells its players at once when the encoder's connection ends.
func TestEndIsWithheldDuringThePublisherGrace(t *testing.T) {
	t.Parallel()
	players := make(chan net.Conn, 1)
	var starts atomic.Int32
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status([]string{"NetStream.Publish.Start", "NetStream.Play.Reset", "NetStream.Publish.Start"}[starts.Add(1)-1])
		if starts.Load() == 2 {
			players <- conn
		}
		_, _ = conn.Write(s.Bytes())
	})
	p := &peer{Fixture: routertest.New(t, routing.Config{PlaceTimeout: testTimeout, PublisherGrace: time.Hour}, origin.origin())}
	p.addr = p.Serve(t, listen.Config{Name: "rtmp"}, rtmp.NewServer(rtmp.Config{Opener: p.Router}).Serve)
	encoder := p.startStream(t, "publish", "s")
	player := p.startStream(t, "play", "s")
	upstream := <-players
	run := func(want uint32) { // of one encoder
		s := newSession()
		s.media(0, 0, 6, rtmpwire.TypeVideo, s.body(100, 0x17, 1))
		s.event(rtmpwire.EventStreamEOF, 1)
		s.status("NetStream.Play.UnpublishNotify")
		_, _ = upstream.Write(s.Bytes())
		if m, err := player.ReadMessage(); err != nil || m.Type != rtmpwire.TypeVideo || m.Timestamp != want {
			t.Fatalf("got %v, %v; want a frame at %d", m, err, want)
		}
	}
	_ = encoder.Send(&rtmpwire.Message{Type: rtmpwire.TypeVideo, CSID: 6, StreamID: 1, Body: []byte{0x17, 1}})
	waittest.Eventually(t, "published", func() bool { return origin.CountOfType(rtmpwire.TypeVideo) == 1 })
	_ = encoder.Close()
	run(0)
	waittest.Eventually(t, "the encoder is gone", func() bool { return p.Sessions() == 1 })
	player.Await(500 * time.Millisecond) // time for a wrong notice
	encoder = p.startStream(t, "publish", "s")
	run(40)
	send(t, encoder, command("deleteStream", 4, 0, 1.0))
	_ = encoder.Close()
	if code := receiveStatus(t, player); code != "NetStream.Play.UnpublishNotify" {
		t.Errorf("after an unpublish the player got %s", code)
	}
}

// Without a proxy these clients would only wait.
func TestClientsOutlastAStallOfTheOnlyOrigin(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{CheckInterval: 100 * time.Millisecond, PlaceTimeout: waittest.Short})
	awaitDown := func(id lb.OriginID) {
		waittest.Eventually(t, "the origin is down", func() bool {
			status, _ := s.Balancer.Origin(id)
			return status.State == lb.Down
		})
	}

	own, other := s.placed()
	s.origins[other].Kill()
	s.Balancer.Suspect(other, io.EOF)
	awaitDown(other)

	s.origins[own].Hang()
	awaitDown(own)
	s.player.Await(2*waittest.Short + time.Second) // two searches for another origin fail
	s.origins[own].Resume()
	s.runUntil("the stream is placed again", func() bool {
		p, origin, _ := s.Balancer.Lookup(showStream)
		return p.Publishing && origin.State != lb.Down
	})
	s.requireQuietEncoder()
	if publishes, plays := s.origins[own].Seen("publish"), s.origins[own].Seen("play"); len(publishes) != 1 || len(plays) != 1 {
		t.Errorf("the origin saw %d publishes and %d plays; want the first connections alone", len(publishes), len(plays))
	}
}

func TestSoundDoesNotWaitForAKeyFrameAfterACrash(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	own, other := s.placed()
	s.origins[own].Kill()
	waittest.Eventually(t, "both clients are at the next origin", func() bool {
		return s.origins[other].Publishing("live/s") && len(s.origins[other].Seen("play")) == 1
	})
	sound := []byte{0xaf, 1, 'h', 'i'}
	done := make(chan struct{})
	defer close(done)
	go func() { // until the origin has the player in its list
		for tick := time.Tick(20 * time.Millisecond); ; <-tick {
			select {
			case <-done:
				return
			default:
				_ = s.encoder.Send(s.message(rtmpwire.TypeAudio, sound)) // the player's read fails too
			}
		}
	}()
	if m, err := s.player.ReadMessage(); err != nil || !bytes.Equal(m.Body, sound) {
		t.Errorf("the player got %v, %v; want the sound", m, err)
	}
}

// SRS takes the length of a NAL unit of 256 to 511 bytes for a start code, if its first picture has one.
func TestFirstPictureAtTheNextOriginCannotBeTakenForAnnexB(t *testing.T) {
	t.Parallel()
	s := newShow(t, variant{}, routing.Config{})
	own, other := s.placed()
	s.origins[own].Kill()
	waittest.Eventually(t, "the encoder is at the next origin", func() bool { return s.origins[other].Publishing("live/s") })
	header := []byte{0x17, 1, 0, 0, 0}
	units := slices.Concat(u32(300), bytes.Repeat([]byte{0x65}, 300))
	_ = s.encoder.Send(s.message(rtmpwire.TypeVideo, slices.Concat(header, units))) // the player's read fails too
	m, err := s.player.ReadMessage()
	if want := slices.Concat(header, []byte{0, 0, 0, 2, 9, 0xf0}, units); err != nil || !bytes.Equal(m.Body, want) {
		t.Fatalf("got %v, %v; want the picture after a delimiter", m, err)
	}
	s.step() // later pictures are not changed
}

// MediaMTX accepts play, and closes the connection if the stream has no publisher yet.
func TestPlayerAsksAnOriginAgainThatClosesEarlyPlayers(t *testing.T) {
	t.Parallel()
	const closes = 6 // more than the refusals that are final
	var plays atomic.Int32
	next := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Play.Start")
		if plays.Add(1) > closes {
			s.media(0, 0, 6, rtmpwire.TypeVideo, []byte{0x17, 1, 'n', 'e', 'x', 't'})
		} else {
			defer conn.Close()
		}
		_, _ = conn.Write(s.Bytes())
	})
	first := origintest.Start(t, origintest.Config{})
	p := &peer{Fixture: routertest.New(t, routing.Config{PlaceTimeout: testTimeout, PublisherGrace: time.Hour}, routertest.StaticOrigin("a", first.RTMP(), ""))}
	p.addr = p.Serve(t, listen.Config{Name: "rtmp"}, rtmp.NewServer(rtmp.Config{Opener: p.Router}).Serve)
	player := p.startStream(t, "play", "s")
	if err := p.Balancer.Register(t.Context(), lb.Registration{Origin: next.origin()}); err != nil {
		t.Fatal(err)
	}
	first.Kill()
	for {
		m, err := player.ReadMessage()
		if err != nil {
			t.Fatalf("the player was cut after %d plays: %v", plays.Load(), err)
		}
		if bytes.HasSuffix(m.Body, []byte("next")) {
			return
		}
	}
}
