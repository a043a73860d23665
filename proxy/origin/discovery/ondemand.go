package discovery

import (
	"context"
	"maps"
	"math"
	"regexp"
	"slices"
	"time"

	"srsx/lb"
)

// A path that several origins can pull on demand is not recorded as found. Its first player places it like
// any stream, and the balancer asks [Finder.Pullers] which origins it may choose.

// sources is what one origin pulls on demand.
type sources struct {
	isPulled map[lb.Stream]bool // false: it is idle
	patterns []*regexp.Regexp   // of further paths
}

func (s sources) has(stream lb.Stream) bool {
	_, isListed := s.isPulled[stream]

	return isListed || slices.ContainsFunc(s.patterns, func(pattern *regexp.Regexp) bool {
		mayHaveOnePart := stream.App == "live"
		return pattern.MatchString(stream.App+"/"+stream.Name) || (mayHaveOnePart && pattern.MatchString(stream.Name))
	})
}

// Pullers implements [lb.Sources]. Only the leader knows any.
func (f *Finder) Pullers(stream lb.Stream) (able, active []lb.OriginID) {
	f.sourcesMu.RLock()
	defer f.sourcesMu.RUnlock()

	for id, s := range f.sources {
		if s.has(stream) {
			able = append(able, id)
		}
		if s.isPulled[stream] {
			active = append(active, id)
		}
	}
	if len(able) < 2 {
		return nil, nil
	}

	return able, active
}

// noteSources keeps an origin's sources until its next list, so also while it is down.
func (f *Finder) noteSources(id lb.OriginID, s sources) {
	f.sourcesMu.Lock()
	defer f.sourcesMu.Unlock()

	delete(f.sources, id)
	if len(s.isPulled)+len(s.patterns) > 0 {
		f.sources[id] = s
	}
}

// forgetSources drops those of the origins that are no longer watched. The caller holds f.mu.
func (f *Finder) forgetSources() {
	f.sourcesMu.Lock()
	defer f.sourcesMu.Unlock()

	maps.DeleteFunc(f.sources, func(id lb.OriginID, _ sources) bool { return f.watches[id] == nil })
}

// withoutMovable returns the publishers that count as found. A source on demand does so only when the other
// origins have had the time to list it too.
func (f *Finder) withoutMovable(l Listing, w *watch) []publisher {
	return slices.DeleteFunc(l.publishers, func(pub publisher) bool {
		_, isOnDemand := l.sources.isPulled[pub.stream]
		if !isOnDemand {
			return false
		}

		able, _ := f.Pullers(pub.stream)
		p, _, _ := f.config.Balancer.Lookup(pub.stream)
		return able != nil || (w.isNew() && !p.Found())
	})
}

func (w *watch) isNew() bool { return time.Since(w.listedSince) < interval/2 }

// moveMisplaced takes the streams off an origin that only others can pull. Their players have come before the
// leader had the lists, or the origin has lost the path.
func (f *Finder) moveMisplaced(ctx context.Context, o lb.Origin) {
	f.sourcesMu.RLock()
	hasNone := len(f.sources) < 2
	f.sourcesMu.RUnlock()
	if hasNone {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	placements, _ := f.config.Balancer.List(lb.ListQuery{Origin: o.ID, Count: math.MaxInt32})
	for _, p := range placements {
		able, _ := f.Pullers(p.Stream)
		if able != nil && !p.Publishing && !slices.Contains(able, o.ID) {
			w := lb.Want{Stream: p.Stream, Protocol: o.Endpoints.First()}
			_ = f.config.Balancer.Displace(ctx, lb.Lease{Origin: o}, w) // the next poll repeats it
		}
	}
}
