package agent

import (
	"context"
	"net/http"
	"net/netip"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/admin"
	"srsx/proxy/admin/peers"
	"srsx/proxy/edgelink"
	"srsx/proxy/gate"
	"srsx/proxy/gate/show"
	peerkind "srsx/proxy/origin/peer"
	"srsx/proxy/session/sessions"
	"srsx/proxy/transport/uplink"
)

// newLink returns nil unless this is an edge with a token.
func (a *agent) newLink() *edgelink.Client {
	if !a.config.IsEdgeWithToken() {
		return nil
	}

	return edgelink.NewClient(edgelink.Config{
		Identity: edgelink.Identity{ID: a.dir.NodeID(), Name: a.node, Version: a.process.Version},
		Group:    a.peers, Metrics: a.registry, Log: a.log,
		Dial:      a.uplink.Dial,
		Token:     a.config.UpstreamToken,
		Upstreams: func() []lb.OriginStatus { return a.balancer.Origins() },
		Suspect:   func(id lb.OriginID, cause error) { a.router.Balancer().Suspect(id, cause) },
		Sessions:  func() *sessions.Table { return a.router.Table },
		Lagging:   func() []lb.Stream { return a.admin.Monitor().Lagging() },
		Guarded:   func() []lb.Stream { return a.router.Gate.GuardedStreams() },
		OnLocked:  func(streams map[lb.Stream]bool) { a.router.Gate.ApplyUpstreamLocks(streams) },
		SetVHosts: func(names []string) { a.policy.AdoptVHosts(names) },
	})
}

// probe also fails for an upstream that does not take this edge's token.
func (a *agent) probe(ctx context.Context, o lb.Origin) error {
	if a.link != nil {
		if err := a.link.Refusal(o.ID); err != nil {
			return err
		}
	}

	return a.kinds.Probe(ctx, o)
}

// upstreamGate returns a nil interface without a token.
func (a *agent) upstreamGate() gate.Upstream {
	if a.link == nil {
		return nil
	}

	return a.link
}

func (a *agent) newHub() *edgelink.Hub {
	admin.OfferUpstream(a.peers, func() admin.Upstream { return a.site.AsUpstream(a.address) })

	return edgelink.NewHub(edgelink.HubConfig{
		Gate: a.router.Gate, Guard: a.guard, Hooks: a.hooks, VHosts: a.vhosts, Audience: a.router.Gate.Audience, Held: a.configs.Held,
		Alert: func(ctx context.Context, streams []lb.Stream) { a.admin.Monitor().Alert(ctx, streams) },
		Group: a.peers, Metrics: a.registry, Log: a.log, Locator: a.site.Locator, Trusted: a.config.TrustedBy("api"),
		WayKey: func(token string) [32]byte { return a.site.ClusterKey().ForEdge(token) },
	})
}

// visitors returns the clients that keep their right to reconnect, here and at this peer's edges.
func (a *agent) visitors() []sessions.Info {
	return append(a.router.Sessions(), a.hub.SignedViewers()...)
}

// admitted returns the sessions that this peer's rules have let in, here and at its edges.
func (a *agent) admitted() []sessions.Info {
	return append(a.router.Sessions(), peers.ViewersAt(context.Background(), a.hub.EdgesHere)...)
}

func (a *agent) linksTo(ctx context.Context, mark string, addr netip.Addr) []group.Sender {
	if !a.isServing.Load() { // the hub may not exist yet
		return nil
	}

	return a.hub.LinksTo(ctx, mark, addr)
}

// remoteShows returns nil unless this is an edge outside the cluster, without a token.
func (a *agent) remoteShows() *show.Remote {
	if a.shows != nil || a.link != nil {
		return nil
	}

	endpoints := func() (found []string) {
		for _, o := range a.balancer.Origins() {
			profile := a.kinds.Of(o.Origin)
			_, isPeer := profile.Kind.(peerkind.Kind)
			if (isPeer || !profile.Known) && o.State != lb.Down && len(o.Endpoints.HTTP) > 0 {
				found = append(found, o.Endpoints.HTTP[0])
			}
		}

		return found
	}

	return &show.Remote{Endpoints: endpoints, Transport: uplink.NewTransport(a.uplink.Dial, &http.Transport{IdleConnTimeout: 30 * time.Second})}
}
