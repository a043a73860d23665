package agent

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/edge"
	"srsx/proxy/transport/roundtrip"
)

// upstreamPeers lists the peers that an edge in a cluster can pull from, with their round trips.
type upstreamPeers struct {
	alive     func() []edge.Peer
	distances *lb.Distances
}

func newUpstreamPeers(alive func() []edge.Peer) *upstreamPeers {
	return &upstreamPeers{alive: alive, distances: lb.NewDistances(roundtrip.Measure, func() {})}
}

func (u *upstreamPeers) list() []edge.Peer {
	peers := u.alive()
	for i := range peers {
		peers[i].RoundTrip = u.distances.To(firstTCPEndpoint(peers[i]))
	}
	return peers
}

// measure keeps the round trips up to date until ctx ends.
func (u *upstreamPeers) measure(ctx context.Context) error {
	var sampling sync.WaitGroup
	defer sampling.Wait()

	track := func(ctx context.Context) {
		var endpoints []string
		for _, p := range u.alive() {
			if endpoint := firstTCPEndpoint(p); endpoint != "" {
				endpoints = append(endpoints, endpoint)
			}
		}
		u.distances.Track(ctx, &sampling, endpoints)
	}

	jobs.Run(ctx, jobs.Job{Name: "upstreams.measure", Every: time.Second, AtStart: true, Do: jobs.Func(track)})

	return nil
}

// firstTCPEndpoint prefers the HTTP ports, which log nothing for a connection without a request.
func firstTCPEndpoint(p edge.Peer) string {
	all := slices.Concat(p.Endpoints.HTTP, p.Endpoints.API, p.Endpoints.RTMP)
	if len(all) == 0 {
		return ""
	}
	return all[0]
}
