package agent

import (
	"context"

	"srsx/proxy/edge"
	"srsx/proxy/rtsp"
	"srsx/proxy/rtsp/pulled"
	"srsx/proxy/transport/relay"
)

func (a *agent) startRTSP(ctx context.Context, engine *relay.Engine, flvEdge *edge.Edge) {
	ports, _ := rtsp.ParsePorts(a.config.RTSPUDP) // validated
	cfg := rtsp.Config{
		Opener: a.router, VHosts: a.vhosts.With(a.balancer), Keys: a.guard.Keys(), NodeID: a.dir.NodeID(), Log: a.log, IsStarting: a.channels.IsStarting,
		Engine: engine, UDP: ports, Metrics: a.registry,
	}
	cfg.SourceTimeout = a.config.SourceTimeout
	if flvEdge != nil {
		cfg.Source = pulled.NewSource(flvEdge, a.balancer, a.log)
	}

	a.serveTCP(ctx, "rtsp", rtsp.NewServer(cfg).Serve)
}
