package rtsp_test

import (
	"io"
	"strings"
	"testing"

	"srsx/test/kit/rtsptest"
)

// The origin takes media from any client, and sends media to any.
func TestMediaPassesOnlyInTheAdmittedDirection(t *testing.T) {
	s, origin := startPlainSite(t)
	origin.SendsToEncoders.Store(true)

	player := s.player(t, "live/a")
	player.Send(1, "intruder")
	succeed(t, player.Ask("OPTIONS", "live/a"))

	encoder := s.encoder(t, "live/a")
	for n := range 20 {
		encoder.Send(2+n, "show")
		if p := nextPacket(t, player, 0); !strings.HasSuffix(string(p.Payload), "show") {
			t.Fatalf("the origin got %q from a player", p.Payload)
		}

		nextPacket(t, player, 2)
	}

	_, err := io.WriteString(encoder.Conn, "OPTIONS * RTSP/1.0\r\nCSeq: 9\r\n\r\n")
	require(t, err)

	if m, err := encoder.Next(); err != nil || m.IsFrame() {
		t.Errorf("the encoder got %q, %v; want only its answer", m.Body, err)
	}
}

func TestQueryCannotNameAnotherStream(t *testing.T) {
	s, origin := startPlainSite(t)
	succeed(t, rtsptest.Dial(t, s.addr).Ask("DESCRIBE", "shop/live?x=/room&token=a=="))

	if got := origin.Requests(); !strings.Contains(got, "DESCRIBE rtsp://host/shop/live?x=%2Froom&token=a==") {
		t.Errorf("the origin got\n%s", got)
	}
}
