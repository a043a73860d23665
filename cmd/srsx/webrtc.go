package main

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"golang.org/x/sync/errgroup"

	"srsx/proxy/admin"
	"srsx/proxy/hostnet"
	"srsx/proxy/identify"
	"srsx/proxy/listen"
	"srsx/proxy/webrtc"
)

// listenRTC opens UDP and TCP on the same port: media of WebRTC.
func (a *agent) listenRTC(ctx context.Context, metrics *listen.Metrics) error {
	if a.config.rtc == "" {
		return nil
	}
	const tries = 10 // for a port that the system chooses, which TCP may not have
	for try := 1; ; try++ {
		err := a.tryListenRTC(ctx, metrics)
		_, port, _ := net.SplitHostPort(a.config.rtc)
		if err == nil || port != "0" || try == tries {
			return err
		}
	}
}

func (a *agent) tryListenRTC(ctx context.Context, metrics *listen.Metrics) error {
	c := &a.config
	udp, err := a.openUDP(ctx, c.rtc, "rtc")
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(c.rtc)
	tcp, err := listen.TCP(ctx, net.JoinHostPort(host, strconv.Itoa(int(udp.Addr().Port()))), a.listenConfig("rtc", metrics))
	if err != nil {
		_ = udp.Close()
		return fmt.Errorf("-rtc: %w", err)
	}
	a.rtc, a.media["rtc"] = udp, tcp
	return nil
}

// serveWebRTC serves signalling and media; the port of the HTTP API comes later.
func (a *agent) serveWebRTC(ctx context.Context, serving *errgroup.Group, vhosts identify.VHosts, secret func() webrtc.Secret) (err error) {
	if a.rtc == nil {
		return nil
	}
	bound, _ := hostnet.Bound(a.config.rtc)
	config := webrtc.Config{
		Opener: a.router, Finder: a.balancer, Secret: secret, VHosts: vhosts, Trusted: a.config.trusted, NodeID: a.dir.NodeID(),
		Candidates: a.config.candidates(), Bound: bound, Port: a.rtc.Addr().Port(),
		PathsOf: a.config.whipPaths, Log: a.log, Board: &a.board, UpstreamQuery: a.config.upstreamQuery,
	}
	if a.company != nil {
		config.Ask = a.company.AskMedia
	}
	if a.config.role != "proxy" {
		if config.Edge, err = webrtc.NewEdge(a.upstreamOpener()); err != nil {
			return fmt.Errorf("-role %s: %w", a.config.role, err)
		}
	}
	server := webrtc.NewServer(config)
	a.registry.MustRegister(server)
	a.webrtc.Store(server)
	serving.Go(func() error { return server.Run(ctx) })
	a.serveClients(func() error { return server.ServeTCP(ctx, a.watch(ctx, "-rtc", a.media["rtc"])) })
	serving.Go(func() error {
		if err := server.ServeUDP(a.rtc); err != nil {
			return fmt.Errorf("-rtc: %w", err)
		}
		return nil
	})
	return nil
}

// answerMedia answers a question of another peer.
func (a *agent) answerMedia(question []byte) []byte {
	if a.router == nil {
		return nil
	}
	if answerers := a.answerers.Load(); answerers != nil {
		for _, answerer := range *answerers {
			if answer := answerer(question); answer != nil {
				return answer
			}
		}
	}
	if answer := admin.AnswerPeer(a.node, a.router, question); answer != nil {
		return answer
	}
	if server := a.webrtc.Load(); server != nil {
		return server.Answer(question)
	}
	return nil
}
