package quality

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/media/describe"
	"srsx/proxy/meter"
	"srsx/proxy/session/sessions"
)

// BenchmarkList lists the 10,000 streams of another peer, with the JSON of that peer and of the API.
func BenchmarkList(b *testing.B) {
	const streams = 10_000
	enc := &encoder{media: describe.Media{Encoder: "obs-output module (libobs version 30.1.2)", Tracks: []describe.Track{
		{Kind: describe.Video, Codec: describe.H264, Profile: "High", BitRate: 4e6, Width: 1920, Height: 1080, FrameRate: 30, KeyFrameInterval: 2},
		{Kind: describe.Audio, Codec: describe.AAC, Profile: "LC", BitRate: 128e3, SampleRate: 48000, Channels: 2},
	}}}
	table := sessions.NewTable(prometheus.NewRegistry())
	for i := range streams {
		e := &sessions.Entry{ID: table.NewID(), Request: proxy.Request{Stream: named(strconv.Itoa(i)), Kind: "rtmp", Publish: true}}
		e.Meter().MeasurePublisher(new(meter.Publisher), enc)
		if err := table.Add(e); err != nil {
			b.Fatal(err)
		}
	}
	other := New(Config{Node: "b", Table: table})
	other.step(b.Context(), moment{now: time.Now(), elapsed: time.Second})
	ask := func(_ context.Context, q Question, _ ...lb.Stream) ([]Answer, Gaps) {
		return []Answer{overWire(b, other.Answer(q))}, Gaps{}
	}
	m := New(Config{Node: "a", Table: sessions.NewTable(prometheus.NewRegistry()), Ask: ask})
	for b.Loop() {
		list := overWire(b, m.List(b.Context(), Filter{}))
		if len(list.Streams) != streams {
			b.Fatalf("%d streams; want %d", len(list.Streams), streams)
		}
	}
}
