package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"srsx/lb"
	"srsx/proxy/admin/doctor"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/session/identify"
)

func (s *Server) newFinder() *discovery.Finder {
	config := discovery.Config{
		Balancer: s.config.Balancer, VHostOf: s.config.VHostOf, Relayed: s.relayed,
		Credentials: func(o lb.Origin) string { return s.rules.Load().Origins.of(o) },
	}
	if config.VHostOf == nil {
		config.VHostOf = identify.VHosts{}.Of
	}
	return discovery.New(config)
}

// Discover finds the origins' own streams until ctx ends. It returns at once on an edge outside a
// cluster, whose origins are peers.
func (s *Server) Discover(ctx context.Context) {
	if s.config.Role != "edge" || s.config.Shared != nil {
		s.finder.Run(ctx)
	}
}

// relayed implements [discovery.Config.Relayed].
func (s *Server) relayed(ctx context.Context, streams []lb.Stream) (names []lb.Stream) {
	ctx, cancel := context.WithTimeout(ctx, peerTimeout/4) // a silent peer must not delay discovery
	defer cancel()
	answers, _ := s.askPeers(ctx, peerQuery{Ask: "relayed", Streams: namesForQuery(streams)}, streams...)
	for _, a := range answers {
		for _, name := range a.Relayed {
			if stream, err := lb.ParseStream(name); err == nil {
				names = append(names, stream)
			}
		}
	}
	return names
}

// relayedNames returns every name that an origin may give to this peer's publishers that match q.
func relayedNames(table Sessions, q peerQuery) (names []string) {
	for _, e := range q.sessionsIn(table) {
		if r := &e.Request; r.Publish && len(names) < maxTrafficListed {
			for _, s := range slices.Concat([]lb.Stream{r.Stream}, identify.OtherNames(*r)) {
				names = append(names, s.String())
			}
		}
	}
	return names
}

// discoveryFindings reports what hides an origin's own streams. Only the leader has any.
func (s *Server) discoveryFindings() (findings []doctor.Finding) {
	statuses := s.finder.Statuses()
	for _, id := range slices.Sorted(maps.Keys(statuses)) {
		warn := func(what, do string) {
			findings = append(findings, doctor.Finding{Check: "found streams", Level: doctor.Warn, What: s.nameOf(id) + " " + what, Do: do})
		}
		switch err := statuses[id].Err; {
		case errors.Is(err, discovery.ErrUnauthorized):
			warn("does not list its own streams: "+err.Error(), "set -origin-api-auth")
		case errors.Is(err, discovery.ErrTooLarge):
			warn("does not list its own streams: "+err.Error(), "check what answers at its API address")
		case errors.Is(err, lb.ErrLimit):
			warn("has streams of its own beyond the limit of placements", "raise limits.placements in the configuration file")
		}
		if shadowed := statuses[id].Shadowed; len(shadowed) > 0 {
			warn("also has a publisher of "+firstFew(shortNames(shadowed))+", which players get from another origin",
				"unless it is meant as a standby, stop or rename one of the two")
		}
	}
	return findings
}

func shortNames(streams []lb.Stream) []string {
	names := make([]string, len(streams))
	for i, s := range streams {
		names[i] = s.Short()
	}
	return names
}

// checkOrigin asks the origin itself, since the state may be a heartbeat or a poll behind.
func (s *Server) checkOrigin(r *http.Request, id lb.OriginID) (object, error) {
	o, ok := s.config.Balancer.Origin(id)
	if !ok {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	ctx, cancel := context.WithTimeout(r.Context(), originTimeout)
	defer cancel()
	listing, _ := s.finder.List(ctx, o.Origin) // the probe covers an API that does not answer
	var problem string
	switch err := s.config.Probe(ctx, o.Origin); {
	case err != nil:
		problem = "does not answer: " + err.Error()
	case o.State == lb.Down:
		problem = "is still marked down"
	case !o.Static && listing.Server == o.Incarnation.Server && listing.Service != "" && listing.Service != o.Incarnation.Service:
		problem = "has restarted and not registered yet"
	}
	return withData(object{"problem": problem, "published": shortNames(listing.Streams())}), nil
}
