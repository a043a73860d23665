// Package dev is what srsx agent -dev adds to a peer: an origin, a channel and a page of help.
package dev

import (
	"context"
	"fmt"
	"log/slog"
	"net"

	"golang.org/x/sync/errgroup"

	"srsx/cmd/srsx/config"
	"srsx/cmd/srsx/devorigin"
	"srsx/lb"
	"srsx/proxy/channel"
	"srsx/proxy/channel/control"
)

// StartOrigin runs the built-in origin on loopback and returns its registration.
func StartOrigin(ctx context.Context, tasks *errgroup.Group, nodeID string, log *slog.Logger) (lb.Registration, error) {
	var listeners [2]net.Listener
	for i := range listeners {
		ln, err := (&net.ListenConfig{}).Listen(ctx, "tcp", "127.0.0.1:0")
		if err != nil {
			return lb.Registration{}, fmt.Errorf("-dev: %w", err)
		}

		listeners[i] = ln
	}

	origin := devorigin.New(log)
	tasks.Go(func() error { return origin.Serve(ctx, listeners[0], listeners[1]) })

	return lb.Registration{Replace: true, Origin: lb.Origin{
		ID: "dev", Incarnation: lb.Incarnation{Server: "dev", Service: nodeID, PID: "0"}, IP: "127.0.0.1",
		Endpoints: lb.Endpoints{RTMP: []string{listeners[0].Addr().String()}, HTTP: []string{listeners[1].Addr().String()}},
		Weight:    lb.DefaultWeight, Static: true,
	}}, nil
}

// Register registers the built-in origin and its clip, which reaches it without this peer.
func Register(ctx context.Context, balancer lb.Balancer, dev lb.Registration) error {
	err := balancer.Register(ctx, dev)
	if err != nil {
		return err
	}

	return balancer.Adopt(ctx, dev.Origin.ID, lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: "demo"})
}

// HasChannel reports whether -dev adds its channel to c, at a peer with the settings of started.
func HasChannel(started, c *config.Config) bool {
	isAlone := !started.Clustered() && started.LB != "redis"
	return started.Dev && isAlone && c.Channels == nil
}

// Channel runs on demand, so that it adds no session or placement until it is watched.
func Channel() control.Definition {
	live := func(name string) lb.Stream { return lb.Stream{VHost: lb.DefaultVHost, App: "live", Name: name} }
	inputs := []channel.Input{{Stream: live("mine")}, {Stream: live("demo")}}
	return control.Definition{OnDemand: true, Name: live("channel"), Inputs: inputs}
}
