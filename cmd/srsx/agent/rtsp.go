package agent

import (
	"context"

	"srsx/proxy/rtsp"
	"srsx/proxy/transport/relay"
)

func (a *agent) startRTSP(ctx context.Context, engine *relay.Engine) {
	ports, _ := rtsp.ParsePorts(a.config.RTSPUDP) // validated
	cfg := rtsp.Config{
		Opener: a.router, VHosts: a.vhosts.With(a.balancer), Keys: a.guard.Keys(), NodeID: a.dir.NodeID(), Log: a.log, IsStarting: a.channels.IsStarting,
		Engine: engine, UDP: ports,
	}

	a.serveTCP(ctx, "rtsp", rtsp.NewServer(cfg).Serve)
}
