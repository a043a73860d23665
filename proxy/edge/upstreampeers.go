package edge

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/transport/roundtrip"
)

// UpstreamPeers lists the peers that an edge in a cluster can pull from, with their round trips.
type UpstreamPeers struct {
	alive     func() []Peer
	distances *lb.Distances
}

// NewUpstreamPeers returns a list that has round trips while [UpstreamPeers.Measure] runs.
func NewUpstreamPeers(alive func() []Peer) *UpstreamPeers {
	return &UpstreamPeers{alive: alive, distances: lb.NewDistances(roundtrip.Measure, func() {})}
}

// List returns the live peers, for [NewVia].
func (u *UpstreamPeers) List() []Peer {
	peers := u.alive()
	for i := range peers {
		peers[i].RoundTrip = u.distances.To(firstTCPEndpoint(peers[i]))
	}

	return peers
}

// Measure keeps the round trips up to date until ctx ends.
func (u *UpstreamPeers) Measure(ctx context.Context) error {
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
func firstTCPEndpoint(p Peer) string {
	all := slices.Concat(p.Endpoints.HTTP, p.Endpoints.API, p.Endpoints.RTMP)
	if len(all) == 0 {
		return ""
	}

	return all[0]
}
