package rtsp_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/pion/rtcp"

	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtsp"
	"srsx/proxy/transport/listen"
	"srsx/proxy/transport/rtspwire"
	"srsx/test/kit/rtsptest"
)

// sharedSource gives the same frames to each player, as a pull does.
type sharedSource struct{ frames []byte }

func (sharedSource) CanRelay() bool { return false }

func (s sharedSource) Open(context.Context, proxy.Session, edge.Request) (rtsp.Feed, error) {
	return &onceFeed{s.frames}, nil
}

type onceFeed struct{ frames []byte }

func (*onceFeed) Description() []byte { return []byte(rtsptest.SDP) }
func (*onceFeed) Start(bool, string)  {}
func (*onceFeed) Backlog() int        { return 0 }
func (*onceFeed) Close()              {}

func (f *onceFeed) Next(ctx context.Context) ([][]byte, error) {
	frames := f.frames
	f.frames = nil

	if frames == nil {
		<-ctx.Done()
	}

	return [][]byte{frames}, ctx.Err()
}

// startEdge serves sender reports at picture 50, then that picture, and the sound of the next.
func startEdge(t *testing.T) (*site, sharedSource) {
	t.Helper()

	var source sharedSource
	for track, stamp := range []uint32{50 * 3600, 50 * 320} {
		report, err := rtcp.SenderReport{RTPTime: stamp}.Marshal()
		require(t, err)

		source.frames = rtspwire.AppendFrame(source.frames, 2*track+1, report)
	}

	source.frames = rtspwire.AppendFrame(source.frames, 0, rtsptest.Picture(50, ""))
	source.frames = rtspwire.AppendFrame(source.frames, 2, rtsptest.Sound(51))

	s, _ := startPlainSite(t)
	s.addr = s.Serve(t, listen.Config{}, rtsp.NewServer(rtsp.Config{Opener: s.Router, NodeID: "edge", Source: source}).Serve)

	return s, source
}

func TestEdgeAnnouncesWhereEachTrackStarts(t *testing.T) {
	s, source := startEdge(t)
	shared := slices.Clone(source.frames)

	c := rtsptest.Dial(t, s.addr)
	succeed(t, c.Ask("SETUP", "live/a/trackID=0", "Transport: RTP/AVP/TCP"))
	succeed(t, c.Ask("SETUP", "live/a/trackID=1", "Transport: RTP/AVP/TCP"))

	info := succeed(t, c.Ask("PLAY", "live/a")).Header.Get("RTP-Info")
	first, second, _ := strings.Cut(info, ",")
	entries := []map[string]string{rtspwire.Parameters(first), rtspwire.Parameters(second)}

	if entries[0]["url"] != "rtsp://host/live/a/trackID=0" || entries[1]["url"] != "rtsp://host/live/a/trackID=1" {
		t.Fatalf("RTP-Info is %q; want both tracks", info)
	}

	for _, entry := range entries {
		var report rtcp.SenderReport

		m, err := c.Next()
		require(t, err)
		require(t, report.Unmarshal(m.Body))

		if int(report.RTPTime) != rtspwire.Number(entry["rtptime"]) {
			t.Errorf("after %v, the report has the timestamp %d", entry, report.RTPTime)
		}
	}

	for track, delay := range []int{0, 320} {
		p := nextPacket(t, c, 2*track)
		entry := entries[track]

		if int(p.SequenceNumber) != rtspwire.Number(entry["seq"]) || int(p.Timestamp) != rtspwire.Number(entry["rtptime"])+delay {
			t.Errorf("after %v comes %v", entry, p)
		}
	}

	if !slices.Equal(source.frames, shared) {
		t.Error("the packets of other players have changed")
	}
}
