package agent

import (
	"context"
	"path"
	"strings"

	"srsx/lb"
	"srsx/proxy/origin/kind"
)

// dropOrphan closes the connection that a dead peer has left at the origin of a new publisher. That needs two proofs:
// the peer does not answer, and the origin gets no media. A peer that is only cut off from this one keeps its encoder.
func (a *agent) dropOrphan(ctx context.Context, lease lb.Lease) {
	profile := a.kinds.Of(lease.Origin)
	if !profile.KeepsOrphans || !a.admin.Peers().MayBeOrphaned(ctx, lease.Placement) {
		return
	}

	var orphan kind.Stream
	client := a.kinds.Client(lease.Origin)
	_, err := profile.Kind.Streams(ctx, client, func(s kind.Stream) {
		if stream, _ := a.vhosts.StreamOf(s.VHost, s.Path); stream == lease.Placement.Stream {
			orphan = s
		}
	})
	if err != nil || orphan.Publisher == "" {
		return
	}

	if path.Ext(lease.Placement.Stream.Name) == "" { // SRS lists cam.flv if a viewer by HTTP came before the encoder
		orphan.Path = strings.TrimSuffix(orphan.Path, path.Ext(orphan.Path))
	}

	log := a.log.With("stream", lease.Placement.Stream, "origin_name", lease.Origin.Name())
	err = a.kinds.Workarounds(lease.Origin).DropOrphan(ctx, client, orphan)
	if err != nil {
		log.InfoContext(ctx, "the origin keeps the publisher of a silent peer", "reason", err)
		return
	}

	log.InfoContext(ctx, "closed the publisher that a dead peer had left at the origin")
}
