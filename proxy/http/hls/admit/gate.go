// Package admit is step 2 of an HLS request: it joins the viewer's session, and asks the rules and hooks. It also
// ends the response, because a failure may end that session.
package admit

import (
	"context"
	"errors"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/http/hls/admit/session"
	"srsx/proxy/http/hls/route"
	"srsx/proxy/session/access"
	"srsx/proxy/session/viewerid"
	"srsx/proxy/transport/http1"
)

// Gate admits viewers. Fields are required unless they say otherwise. It is safe for concurrent use.
type Gate struct {
	Streams  *route.Streams
	Sessions *session.Registry
	Opener   proxy.Opener
	CORS     *http1.CORS
	// Authorize decides on requests beyond what their session was admitted for; nil allows them.
	Authorize func(context.Context, proxy.Request) error
	Rules     Rules // may be nil
	// Audience says which viewers may play a stream while viewers need permission.
	Audience func(lb.Stream) access.Audience
	ViewerID viewerid.Parameter // default: viewers have no id
}

// Viewer returns the viewer of a file, which is not admitted yet.
func (g *Gate) Viewer(file route.File) Viewer {
	viewer := g.Anonymous(file)
	viewer.ViewerID = viewer.findViewerID()
	return viewer
}

// Anonymous is Viewer for a request that gets no session, and so has no id.
func (g *Gate) Anonymous(file route.File) Viewer { return Viewer{File: file, gate: g} }

// Refuse returns the handler for a file that step 1 has refused.
func (g *Gate) Refuse(file route.File, err error) http1.Handler {
	if !errors.Is(err, route.ErrNoSegment) || !g.Streams.Guarded() {
		return http1.Refuse(err)
	}

	viewer := g.Viewer(file)
	return http1.HandlerFunc(viewer.refuseMissing)
}

// RequestOf returns what a viewer without a session must be admitted for.
func (g *Gate) RequestOf(file route.File) proxy.Request {
	viewer := g.Viewer(file)
	if !viewer.IsLinked() {
		return viewer.PlayByName()
	}

	play := viewer.PlayRequest(file.Stream)
	play.Admitted = file.Hint.Fresh && !file.IsPlaylist
	return play
}
