package rtsp_test

import (
	"fmt"
	"net/http"
	"strconv"
	"testing"

	"github.com/pion/rtp"

	"srsx/lb"
	"srsx/proxy/rtsp"
	"srsx/proxy/session/routing"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/origintest"
	"srsx/test/kit/proxytest"
	"srsx/test/kit/routertest"
	"srsx/test/kit/rtsptest"
	"srsx/test/kit/waittest"
)

func TestMain(m *testing.M) { proxytest.VerifyMain(m) }

// site is a peer with an RTSP port.
type site struct {
	*routertest.Fixture

	addr   string
	faulty *routertest.Faulty
	rtmp   []*origintest.Origin // for the health checks of each origin
}

// startSite names its origins 0, 1 and so on.
func startSite(tb testing.TB, port listen.Config, origins ...string) *site {
	tb.Helper()

	s := new(site)

	var entries []lb.Origin
	for i, addr := range origins {
		s.rtmp = append(s.rtmp, origintest.Start(tb, origintest.Config{}))

		entry := routertest.StaticOrigin(lb.OriginID(strconv.Itoa(i)), s.rtmp[i].RTMP(), "")
		entry.Endpoints.RTSP = []string{addr}
		entries = append(entries, entry)
	}

	s.Fixture = routertest.New(tb, routing.Config{PlaceTimeout: waittest.Timeout, CheckTimeout: waittest.Timeout}, entries...)
	s.faulty = &routertest.Faulty{Opener: s.Router}

	ports, err := rtsp.ParsePorts("32768-60999")
	require(tb, err)

	isStarting := func(stream lb.Stream) bool { return stream.Name == "starting" }
	s.addr = s.Serve(tb, port, rtsp.NewServer(rtsp.Config{Opener: s.faulty, NodeID: "peer", Log: s.Logger, UDP: ports, IsStarting: isStarting}).Serve)

	return s
}

func startPlainSite(tb testing.TB) (*site, *rtsptest.Origin) {
	tb.Helper()

	origin := rtsptest.StartOrigin(tb, 0)

	return startSite(tb, listen.Config{}, origin.Addr), origin
}

func (s *site) player(tb testing.TB, path string) *rtsptest.Client {
	tb.Helper()

	c := rtsptest.Dial(tb, s.addr)
	require(tb, c.Play(path))

	return c
}

func (s *site) encoder(tb testing.TB, path string) *rtsptest.Client {
	tb.Helper()

	c := rtsptest.Dial(tb, s.addr)
	require(tb, c.Publish(path))

	return c
}

func (s *site) awaitLog(tb testing.TB, words ...string) {
	tb.Helper()
	waittest.Eventually(tb, fmt.Sprint("the log has ", words), func() bool { return len(s.Log.Lines(words...)) > 0 })
}

func require(tb testing.TB, err error) {
	tb.Helper()

	if err != nil {
		tb.Fatal(err)
	}
}

func succeed(tb testing.TB, m rtspwire.Message) rtspwire.Message {
	tb.Helper()

	if m.Status != http.StatusOK {
		tb.Fatalf("got %d %s", m.Status, m.Reason)
	}

	return m
}

// nextPacket requires that the next message is RTP on a channel.
func nextPacket(tb testing.TB, c *rtsptest.Client, channel int) (p rtp.Packet) {
	tb.Helper()

	m, err := c.Next()
	require(tb, err)
	require(tb, p.Unmarshal(m.Body))

	if m.Channel != channel {
		tb.Fatalf("got channel %d; want %d", m.Channel, channel)
	}

	return p
}
