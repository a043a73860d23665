package agent

import (
	"srsx/lb"
	"srsx/proxy/channel/channelview"
)

// channelVisit returns the visit of a channel on demand, if upstream may list the segments of earlier ones.
func (a *agent) channelVisit(stream lb.Stream, upstream lb.Origin) channelview.Visit {
	visit := a.channels.Visit(stream)
	if visit.ID == 0 {
		return visit
	}

	_, isOrigin := a.balancer.Origin(upstream.ID) // else it is a peer of the cluster, which hides them itself
	if !isOrigin || a.kinds.Of(upstream).DropsPlaylists {
		return channelview.Visit{}
	}
	return visit
}
