package discovery

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/kind"
)

// difference is where an origin's list and the placements disagree.
type difference struct {
	started  []publisher
	ended    []lb.Stream
	shadowed []lb.Stream
}

// poll records what differs in two lists in a row. One list is not enough: it and the state are
// read at different times.
func (f *Finder) poll(ctx context.Context, o lb.Origin, w *watch) Status {
	first, err := f.compare(ctx, o, w)
	if err == nil || HasNoList(err) {
		f.moveMisplaced(ctx, o)
	}

	if len(first.started)+len(first.ended) == 0 || !jobs.Sleep(ctx, settleTime) {
		return Status{Err: err, Shadowed: first.shadowed}
	}
	second, err := f.compare(ctx, o, w)
	if err == nil {
		err = f.record(ctx, o.ID, streamsOf(common(first.started, second.started)), common(first.ended, second.ended))
	}
	return Status{Err: err, Shadowed: second.shadowed}
}

func common[T comparable](a, b []T) []T {
	inA := setOf(a)
	return slices.DeleteFunc(b, func(item T) bool { return !inA[item] })
}

// listingsPerConnection bounds the reuse of a connection: after SIGQUIT, SRS waits for it to close.
const listingsPerConnection = 4

// compare fetches an origin's list. An origin that is down has no streams.
func (f *Finder) compare(ctx context.Context, o lb.Origin, w *watch) (d difference, err error) {
	var listing Listing
	if o.State != lb.Down {
		listing, err = f.list(ctx, o, o.State == lb.Up && w.listings%listingsPerConnection != 0)
		if err != nil {
			return d, err
		}
		w.listings++
		w.listedSince = cmp.Or(w.listedSince, time.Now())
		f.noteSources(o.ID, listing.sources)
		listing.publishers = f.withoutMovable(listing, w)
	}
	_, known := f.config.Balancer.Origin(lb.OriginID(listing.Server))
	isOtherOrigin := known && listing.Server != string(o.ID)
	if isOtherOrigin && !o.Static {
		listing = Listing{} // a successor with another server id has this origin's ports
	}
	if o.Evacuating { // an idle stream never ends, so it would hold up the drain
		listing.publishers = withoutIdle(listing.publishers)
	}

	dialect := f.config.Profile(o).Dialect
	ours, found := f.publishedOn(o.ID)
	listed := setOf(streamsOf(listing.publishers))
	d.ended = slices.DeleteFunc(found, func(s lb.Stream) bool { return listed[s] })
	d.started, d.shadowed = f.unplaced(o.ID, w.foreign(dialect, listing.publishers, ours))
	if len(d.started) > 0 { // the peers know more than the state, but asking them costs more
		ours = append(ours, f.config.Relayed(ctx, append(streamsOf(d.started), ours...))...)
		d.started, d.shadowed = f.unplaced(o.ID, w.foreign(dialect, listing.publishers, ours))
	}
	return d, nil
}

// publishedOn returns the streams that the state has on an origin: through peers, and found.
func (f *Finder) publishedOn(id lb.OriginID) (ours, found []lb.Stream) {
	placements, _ := f.config.Balancer.List(lb.ListQuery{Origin: id, Count: math.MaxInt32})
	for _, p := range placements {
		if p.Found() {
			found = append(found, p.Stream)
		} else if p.Publishing {
			ours = append(ours, p.Stream)
		}
	}
	return ours, found
}

// unplaced returns the publishers that the state does not have on an origin, by whether their name is free.
func (f *Finder) unplaced(id lb.OriginID, publishers []publisher) (free []publisher, shadowed []lb.Stream) {
	for _, pub := range publishers {
		p, o, _ := f.config.Balancer.Lookup(pub.stream)
		switch {
		case !p.Publishing || o.State == lb.Down:
			free = append(free, pub)
		case p.StateOn(id) == lb.Absent && !pub.idle:
			shadowed = append(shadowed, pub.stream)
		}
	}
	return free, shadowed
}

// sighting is the time in which a publisher was seen to come through a peer.
type sighting struct{ first, last time.Time }

// holds reports whether the publisher still counts as ours. An origin keeps the connection of a dead
// or partitioned peer after the state has dropped it. A short sighting counts only shortly: a peer
// may have relayed a second publisher, which the origin refused.
func (s sighting) holds(now time.Time) bool {
	return now.Sub(s.last) <= s.last.Sub(s.first)+interval/2
}

// foreign returns the publishers that do not come through a peer, and remembers the others.
func (w *watch) foreign(d kind.Dialect, all []publisher, ours []lb.Stream) (foreign []publisher) {
	before := w.own
	now := time.Now()
	claimed := claims(d, streamsOf(all), ours)
	w.own = make(map[publisher]sighting, len(before))
	for _, pub := range all {
		seen, known := before[pub]
		isOurs := claimed[keyAt(d, pub.stream)]
		switch {
		case isOurs && known:
			w.own[pub] = sighting{seen.first, now}
		case isOurs:
			w.own[pub] = sighting{now, now}
		case known && pub.client != "" && seen.holds(now):
			w.own[pub] = seen
		default:
			foreign = append(foreign, pub)
		}
	}
	return foreign
}
