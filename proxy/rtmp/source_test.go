package rtmp_test

import (
	"context"
	"net"
	"reflect"
	"slices"
	"testing"

	"github.com/bluenviron/gortmplib/pkg/amf0"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/edge"
	"srsx/proxy/rtmp"
	"srsx/proxy/transport/rtmpwire"
	"srsx/test/kit/mediatest"
	"srsx/test/kit/origintest"
)

func TestPullSplitsAggregates(t *testing.T) {
	t.Parallel()
	var aggregate []byte
	for _, tag := range []mediatest.Tag{
		{Type: rtmpwire.TypeVideo, Timestamp: 7000, Data: []byte("picture")},
		{Type: rtmpwire.TypeCommand, Timestamp: 7010, Data: []byte("no media")},
		{Type: rtmpwire.TypeAudio, Timestamp: 7020, Data: []byte("sound")},
	} {
		aggregate = mediatest.AppendTag(aggregate, tag)
	}
	origin := record(t, func(conn net.Conn, _ string) {
		s := newSession()
		s.media(0, 100, 4, rtmpwire.TypeAggregate, aggregate) // before any status
		s.media(0, 200, 4, rtmpwire.TypeAggregate, aggregate)
		s.media(0, 300, 4, rtmpwire.TypeAudio, []byte("alone"))
		_, _ = conn.Write(s.Bytes())
		<-t.Context().Done()
	})
	stream := lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "s"}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	session, err := startPeer(t, nil, origin.origin()).Router.Open(ctx, proxy.Request{Stream: stream, Protocol: lb.RTMP})
	if err != nil {
		t.Fatal(err)
	}
	defer session.End(nil)
	feed, err := rtmp.NewSource(rtmp.Config{}).Open(ctx, session, edge.Request{Stream: stream, Upstream: stream})
	if err != nil {
		t.Fatal(err)
	}
	defer feed.Close() //nolint:errcheck // only read from
	for _, want := range []edge.Message{
		{Type: rtmpwire.TypeVideo, Timestamp: 100, Data: []byte("picture")},
		{Type: rtmpwire.TypeAudio, Timestamp: 120, Data: []byte("sound")},
		{Type: rtmpwire.TypeVideo, Timestamp: 200, Data: []byte("picture")},
		{Type: rtmpwire.TypeAudio, Timestamp: 220, Data: []byte("sound")},
		{Type: rtmpwire.TypeAudio, Timestamp: 300, Data: []byte("alone")},
	} {
		got, err := feed.Next()
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Fatalf("Next = %v, %v; want %v", got, err, want)
		}
	}
}

// MediaMTX sends a codec of enhanced RTMP only to a player that names it.
func TestPullNamesTheEnhancedCodecs(t *testing.T) {
	t.Parallel()
	p := start(t, origintest.Script{}, asEdge(t))
	p.play(t, connectCommand(), "s")
	list, _ := p.origin.Seen("play")[0].Connect.Get("fourCcList")
	offered, _ := list.(amf0.StrictArray)
	for _, codec := range []any{"av01", "vp09", "hvc1", "Opus", "ac-3", "fLaC"} {
		if !slices.Contains(offered, codec) {
			t.Errorf("fourCcList = %v; want %v in it", offered, codec)
		}
	}
}
