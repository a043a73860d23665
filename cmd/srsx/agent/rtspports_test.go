package agent_test

import (
	"fmt"
	"net"
	"net/http"
	"testing"

	"srsx/proxy/inet"
	"srsx/test/kit/agenttest"
	"srsx/test/kit/origintest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

// usedUpRange returns a pair of ports, of which the test holds one.
func usedUpRange(t *testing.T) string {
	t.Helper()

	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = socket.Close() })

	even := inet.AddrPortOf(socket.LocalAddr()).Port() &^ 1

	return fmt.Sprintf("%d-%d", even, even+1)
}

func TestOperatorSeesRTSPClientsThatFindNoPort(t *testing.T) {
	t.Parallel()

	p := agenttest.Start(t, agenttest.Options{
		Flags: []string{withRTSP, "-rtsp-udp", usedUpRange(t)}, CheckTimeout: waittest.Timeout,
		Config: fmt.Sprintf("origins: [{id: one, rtmp: [%q], rtsp: [%q]}]", origintest.Start(t, origintest.Config{}).RTMP(), rtsptest.StartOrigin(t, 0).Addr),
	})
	waittest.Eventually(t, "the origin is up", func() bool { return p.State(t, "one") == "up" })
	p.Publish(t, "cam")
	p.Publish(t, "other")

	tryUDP := func(method, path string) *rtsptest.Client {
		c := rtsptest.Dial(t, p.AddrOf("rtsp"))
		c.Ask(method, path)

		if m := c.Ask("SETUP", path+"/trackID=0", "Transport: RTP/AVP;unicast;client_port=5000-5001"); m.Status != 461 {
			t.Fatalf("got %d %s; want 461", m.Status, m.Reason)
		}

		return c
	}

	flexible := tryUDP("DESCRIBE", "live/other")
	if m := flexible.Ask("SETUP", "live/other/trackID=0", "Transport: RTP/AVP/TCP"); m.Status != http.StatusOK {
		t.Fatalf("TCP gets %d %s", m.Status, m.Reason)
	}
	flexible.Ask("TEARDOWN", "live/other")

	tryUDP("DESCRIBE", "live/cam").Ask("TEARDOWN", "live/cam")
	_ = tryUDP("ANNOUNCE", "live/door").Conn.Close()

	waittest.Eventually(t, "one player and one encoder count as failed", func() bool {
		failed := func(direction string) float64 {
			return p.Metric(t, "srsx_clients_failed", `reason="limit"`, `direction="`+direction+`"`)
		}

		return failed("play") == 1 && failed("publish") == 1
	})
	awaitPrinted(t, p, "status", "limit reached: ports of -rtsp-udp")

	if n := p.Metric(t, "srsx_rtsp_port_shortages_total"); n != 3 {
		t.Errorf("%v shortages are counted; want 3", n)
	}
}
