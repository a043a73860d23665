package show

import (
	"context"
	"strings"

	"srsx/lb"
)

// Origins go on listing the segments of earlier shows. So before an origin gets any media of a show, the encoder's
// peer notes where the stream's playlist ends there.

// Origins reads the playlists of origins.
type Origins interface {
	// PlaylistEnd returns a short text for the end of a stream's playlist, or "" if the origin does not tell. host
	// is the one that the encoder has named. It must have a timeout.
	PlaylistEnd(ctx context.Context, origin lb.Origin, stream lb.Stream, host string) string
}

// SetOrigins enables [Register.Arrive].
func (r *Register) SetOrigins(origins Origins) {
	if r != nil {
		r.origins.Store(&origins)
	}
}

// Arrive notes the end of the playlist, unless the origin has had the stream's present show before. Call it before
// an encoder's media goes there. It waits for the origin, but not for the cluster.
func (r *Register) Arrive(ctx context.Context, origin lb.Origin, stream lb.Stream, host string) {
	id := r.Latest(stream).ID
	if id == "" || r.origins.Load() == nil || r.EndBefore(id, origin.ID) != "" {
		return
	}

	end := (*r.origins.Load()).PlaylistEnd(ctx, origin, stream, host)
	if end == "" {
		return
	}

	r.setLater(ctx, row{key: endKey(id, origin.ID), value: string(id) + " " + end})
}

// EndBefore returns what Arrive has noted for a show, or "".
func (r *Register) EndBefore(id ID, origin lb.OriginID) string {
	end, isOfShow := strings.CutPrefix(r.get(endKey(id, origin)), string(id)+" ")
	if !isOfShow {
		return ""
	}

	return end
}

func endKey(id ID, origin lb.OriginID) string { return id.key() + "/" + digest(string(origin)) }
