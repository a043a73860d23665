package sessions_test

import (
	"testing"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/session/sessions"
)

func TestAudienceIsCountedAtOnceAndWithoutItsFirstBurst(t *testing.T) {
	const rate, assumed = 1000, 7

	now := time.Unix(1e9, 0)
	var all []*sessions.Entry
	join := func(r proxy.Request) {
		r.Stream = lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "cam"}
		e := &sessions.Entry{ID: uint64(len(all)), Request: r, Started: now}
		e.Count(0, 50*rate)
		all = append(all, e)
	}

	var meter sessions.AudienceMeter
	join(proxy.Request{Kind: "pull"})
	join(proxy.Request{Kind: "rtmp", Publish: true})
	join(proxy.Request{Kind: "flv"})
	if usage, _ := meter.Read(all, now, assumed); usage != (lb.EdgeUsage{Viewers: 1, Publishers: 1, Sessions: 3, Bandwidth: assumed}) {
		t.Errorf("at the start: %+v", usage)
	}

	all[2].Count(0, 2*rate)
	household := new(proxy.Slot)
	join(proxy.Request{Kind: "hls", Slot: household})
	join(proxy.Request{Kind: "hls", Slot: household})

	usage, pulls := meter.Read(all, now.Add(2*time.Second), assumed)
	if usage != (lb.EdgeUsage{Viewers: 3, Publishers: 1, Sessions: 4, Bandwidth: 3 * rate}) || pulls[0] != (lb.EdgePull{Stream: "live/cam", Viewers: 3, Rate: rate}) {
		t.Errorf("after two more viewers: %+v, %+v", usage, pulls)
	}
}
