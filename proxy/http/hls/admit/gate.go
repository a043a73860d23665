// Package admit is step 2 of an HLS request: it joins the viewer's session, and asks the rules and hooks. It also
// ends the response, because a failure may end that session.
package admit

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/gate/access"
	"srsx/proxy/gate/permits"
	"srsx/proxy/gate/show"
	"srsx/proxy/http/hls/link"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/http1"
)

// Gate admits viewers, groups their requests into sessions, and makes those follow their streams to other origins.
// Fields are required unless they say otherwise. Call Start first, Sweep regularly, and Close at the end. It is safe
// for concurrent use.
type Gate struct {
	Upstream proxy.Opener // opens pulls; default: Opener
	Opener   proxy.Opener
	CORS     *http1.CORS
	// Authorize decides on requests beyond what their session was admitted for. Default: nothing is guarded.
	Authorize func(context.Context, proxy.Request) (*proxy.Permit, error)
	Doubts    *show.Watch         // may be nil
	Rules     Rules               // may be nil
	Played    func(proxy.Request) // hears once of each viewer that gets a list of segments; may be nil
	// Audience says which viewers may play a stream while viewers need permission. Default: [access.Guests].
	Audience func(lb.Stream) access.Audience
	ViewerID viewerid.Parameter // default: viewers have no id

	// Set by Start.
	*Table
	Streams  *route.Streams
	Handoffs Handoffs
}

// Handoffs joins the segments of two origins.
type Handoffs interface {
	// StartHandoff is called for each playlist of a session that leaves an origin in a planned move.
	StartHandoff(of Source, from lb.Origin)
}

// Start makes the table. hold is the least life of a session after its last request.
func (g *Gate) Start(streams *route.Streams, handoffs Handoffs, hold time.Duration) {
	if g.Audience == nil {
		g.Audience = func(lb.Stream) access.Audience { return access.Guests }
	}

	if g.Authorize == nil {
		g.Authorize = func(context.Context, proxy.Request) (*proxy.Permit, error) { return permits.Unguarded(), nil }
	}

	g.Streams = streams
	g.Handoffs = handoffs
	g.Table = newTable(hold)
	g.onOpen = g.watch
}

// Viewer returns the viewer of a file, which is not admitted yet.
func (g *Gate) Viewer(file route.File) Viewer {
	viewer := Viewer{File: file, gate: g}
	if g.ViewerID.IsSet() && !viewer.IsFromPeer() { // the id is in its own parameters or in its link
		viewer.ViewerID = cmp.Or(g.ViewerID.Find(file.URL.RawQuery), g.ViewerID.Clean(file.Params.Get(link.ViewerParam)))
	}

	if !file.HasGuard {
		viewer.permit = permits.Unguarded()
	} else if g.Rules != nil && !file.Hinted && file.IsStored() && g.Rules.IsPublic(file.URL.Path) {
		viewer.isPublic = true
		viewer.HasGuard = false
	}

	return viewer
}

// OwnViewer returns this peer itself as the viewer of a file that it has listed.
func (g *Gate) OwnViewer(file route.File) Viewer {
	return Viewer{File: file, gate: g, permit: permits.Pull(file.Stream)}
}

// Refuse returns the handler for a file that step 1 has refused. Only a viewer with permission learns that no stream
// has a segment.
func (g *Gate) Refuse(file route.File, err error) http1.Handler {
	if !errors.Is(err, route.ErrNoSegment) || !file.HasGuard {
		return http1.Refuse(err)
	}

	viewer := g.Viewer(file)
	return http1.HandlerFunc(func(w *http1.Writer) { w.RefuseAndLog(cmp.Or(viewer.authorize(viewer.PlayByName()), err)) })
}

// HasViewers reports whether any viewer has a session.
func (g *Gate) HasViewers() bool {
	return slices.ContainsFunc(g.all(), func(s *Session) bool { return !s.Key.IsPull })
}
