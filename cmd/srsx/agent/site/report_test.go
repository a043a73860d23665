package site_test

import (
	"testing"

	"srsx/cmd/srsx/agent/site"
	"srsx/cmd/srsx/config"
	"srsx/lb"
	"srsx/proxy/session/sessions"
)

func TestOutsideEdgeOffersOnlyWhatItCanPull(t *testing.T) {
	var upstream lb.OriginStatus
	upstream.State = lb.Up
	upstream.Endpoints = lb.Endpoints{RTMP: []string{"127.0.0.1:1"}, SRT: []string{"127.0.0.1:2"}}

	gauge := site.Gauge{
		Site:     lb.EdgeSite{Ports: map[string]lb.EdgePort{"srt": {Number: 3}}},
		Sessions: func() []*sessions.Entry { return nil },
		Current:  func() *config.Config { return &config.Config{Role: "edge", EdgeMaxMbps: 8} },
		Ready:    func() error { return nil },
		Origins:  func() []lb.OriginStatus { return []lb.OriginStatus{upstream} },
	}
	if r := gauge.Measure(); r.NotReady != "" || len(r.Ports) != 1 || r.MaxBandwidth != 1e6 {
		t.Errorf("with a plain upstream: %+v", r)
	}

	upstream.Endpoints.RTMP[0] += "+tls"
	if r := gauge.Measure(); len(r.Ports) != 0 {
		t.Errorf("SRT is offered behind an encrypted link: %+v", r)
	}

	upstream.State = lb.Down
	if gauge.Measure().NotReady == "" {
		t.Error("the edge asks for viewers while its upstream is down")
	}
}
