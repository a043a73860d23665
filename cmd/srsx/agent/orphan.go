package agent

import (
	"context"
	"errors"
	"path"
	"strings"
	"sync"
	"time"

	"srsx/lb"
	"srsx/lb/jobs"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/kind"
	"srsx/proxy/panics"
)

// headStart is how long the peers are asked before the origin is. Those that live answer in that time, and spare it the work.
const headStart = 100 * time.Millisecond

var errNoOrphan = errors.New("the stream's peers have answered")

// dropOrphan closes the connection that a dead peer has left at the origin of a new publisher. That needs two proofs:
// the peer does not answer, and the origin gets no media. A peer that is only cut off from this one keeps its encoder.
//
// The encoder waits for both, so they run at the same time. The second takes longer than the first can.
func (a *agent) dropOrphan(ctx context.Context, lease lb.Lease) {
	if !a.kinds.Of(lease.Origin).KeepsOrphans {
		return
	}

	var asking sync.WaitGroup
	defer asking.Wait()

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	asking.Go(func() {
		defer panics.Recover(cancel)

		if !a.admin.Peers().MayBeOrphaned(ctx, lease.Placement) {
			cancel(errNoOrphan)
		}
	})

	if !jobs.Sleep(ctx, headStart) {
		return
	}

	listing, _ := a.viewOf(ctx, lease.Origin)
	orphan := listing.Entries[lease.Placement.Stream]
	if orphan.Publisher == "" {
		return
	}

	if path.Ext(lease.Placement.Stream.Name) == "" { // SRS lists cam.flv if a viewer by HTTP came before the encoder
		orphan.Path = strings.TrimSuffix(orphan.Path, path.Ext(orphan.Path))
	}

	log := a.log.With("stream", lease.Placement.Stream, "origin_name", lease.Origin.Name())
	err := a.kinds.Workarounds(lease.Origin).DropOrphan(ctx, a.kinds.Client(lease.Origin), orphan)

	switch {
	case err == nil:
		log.InfoContext(ctx, "closed the publisher that a dead peer had left at the origin")
	case !errors.Is(context.Cause(ctx), errNoOrphan):
		log.InfoContext(ctx, "did not close the publisher of a silent peer", "reason", err)
	}
}

// isUnfed reports whether an origin shows that it gets no media of a stream: it lists no publisher, or a player gets none.
func (a *agent) isUnfed(ctx context.Context, origin lb.Origin, stream lb.Stream) bool {
	listing, err := a.viewOf(ctx, origin)
	if err == nil { // a publisher that it lists is for dropOrphan
		entry, isListed := listing.Entries[stream]
		return !isListed || entry.Idle
	}

	name := kind.Stream{VHost: stream.VHost, Path: stream.App + "/" + stream.Name}
	_, err = a.kinds.Client(origin).AwaitSilence(ctx, name, func(context.Context) error { return nil })

	return err == nil
}

// publishersAt returns nil for a single peer, which misses no show. Callers share the map, and must not change it.
func (a *agent) publishersAt() func(context.Context, lb.Origin) (map[lb.Stream]string, error) {
	if a.backend.Fleet == nil {
		return nil
	}

	return func(ctx context.Context, origin lb.Origin) (map[lb.Stream]string, error) {
		listing, err := a.viewOf(ctx, origin)

		return listing.Publishers, err
	}
}

// viewOf returns this peer's recent view of an origin. The origin's kind decides how it is asked.
func (a *agent) viewOf(ctx context.Context, origin lb.Origin) (discovery.Listing, error) {
	a.kinds.Await(ctx, origin)

	return a.admin.Finder().Recent(ctx, origin)
}
