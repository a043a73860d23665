package rtmp_test

import (
	"net"
	"testing"

	"srsx/proxy/transport/rtmpwire"
)

var mediaTypes = []uint8{rtmpwire.TypeAudio, rtmpwire.TypeVideo, rtmpwire.TypeData, rtmpwire.TypeDataAMF3, rtmpwire.TypeAggregate}

// The origin takes the encoder for a player: it sends media before and after its answer.
func TestEncoderGetsNoMedia(t *testing.T) {
	t.Parallel()

	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		for _, code := range []string{"NetStream.Publish.Start", "Last"} {
			for _, kind := range mediaTypes {
				s.media(0, 0, 6, kind, []byte("private"))
			}
			s.status(code)
		}
		_, _ = conn.Write(s.Bytes())
	})

	c := startPeer(t, nil, origin.origin()).dialWire(t)
	send(t, c, connectCommand(), command("createStream", 2, 0), command("publish", 3, 1, "s"))

	for code := ""; code != "Last"; {
		m, err := c.ReadMessage()
		if err != nil {
			t.Fatal(err)
		}
		if m.IsMedia() {
			t.Fatalf("the encoder got media of type %d", m.Type)
		}

		answer, _ := rtmpwire.ParseCommand(m)
		code = answer.Info(0).Text("code")
	}
}

// The origin takes the player for an encoder.
func TestPlayerSendsNoMedia(t *testing.T) {
	t.Parallel()

	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.status("NetStream.Publish.Start")
		_, _ = conn.Write(s.Bytes())
	})

	c := startPeer(t, nil, origin.origin()).dialWire(t)
	send(t, c, connectCommand(), command("createStream", 2, 0), command("play", 3, 1, "s"))
	receiveStatus(t, c)

	for _, kind := range mediaTypes {
		err := c.Send(&rtmpwire.Message{Type: kind, CSID: rtmpwire.CSIDVideo, StreamID: 1, Body: []byte("intruder")})
		if err != nil {
			t.Fatal(err)
		}
	}
	send(t, c, command("play", 4, 1, "other"))
	receive(t, c, "onStatus") // the refusal of the second stream
	_ = c.Close()

	for _, m := range origin.Next(t) {
		if string(m.Body) == "intruder" {
			t.Errorf("the origin got media of type %d", m.Type)
		}
	}
}
