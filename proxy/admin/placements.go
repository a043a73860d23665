package admin

import (
	"context"
	"math"
	"net/http"
	"time"

	"srsx/lb"
)

// placementView is a placement as the API shows it.
type placementView struct {
	Stream     string      `json:"stream"`
	Display    string      `json:"display"`
	VHost      string      `json:"vhost"`
	App        string      `json:"app"`
	Name       string      `json:"name"`
	Origin     lb.OriginID `json:"origin"`
	OriginName string      `json:"origin_name"`
	Epoch      uint64      `json:"epoch"`
	PlacedAt   time.Time   `json:"placed_at"`
	Publishing bool        `json:"publishing"`
	Sessions   int         `json:"sessions"`
	Source     string      `json:"source"`
	Copies     []copyView  `json:"copies,omitempty"`
	CannotMove string      `json:"cannot_move,omitempty"`
	Freshness  *Freshness  `json:"freshness,omitempty"` // omitted in lists
}

func (s *Server) viewPlacement(p lb.Placement, nameOf func(lb.OriginID) string, uses map[string]usage) placementView {
	name := p.Stream.String()
	return placementView{
		Stream: name, Display: p.Stream.Short(), VHost: p.Stream.VHost, App: p.Stream.App, Name: p.Stream.Name,
		Origin: p.Origin, OriginName: nameOf(p.Origin), Epoch: p.Generation, PlacedAt: p.PlacedAt, Publishing: p.Publishing,
		Sessions: uses[name].Sessions, Source: sourceOf(p), Copies: viewCopies(p, nameOf), CannotMove: s.cannotMove(p, uses[name]),
	}
}

func (s *Server) listPlacements(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	origin, err := s.resolveOrigin(r.URL.Query().Get("origin"))
	if err != nil {
		return nil, err
	}
	prefix := lb.EscapePrefix(r.URL.Query().Get("prefix")) // the form that all releases match
	listed, total := s.config.Balancer.List(lb.ListQuery{Prefix: prefix, Origin: origin, Start: part.start, Count: part.count})
	views := s.viewPlacements(r.Context(), prefix, listed)
	return withData(s.withFreshness(object{"total": total, "placements": views})), nil
}

// viewPlacements adds the session counts. For a short list, peers look up each stream. For a long
// one they scan their sessions for the prefix, as older releases always do.
func (s *Server) viewPlacements(ctx context.Context, prefix string, listed []lb.Placement) []placementView {
	views := make([]placementView, len(listed))
	streams := make([]lb.Stream, len(listed))
	if len(listed) == 0 {
		return views
	}
	for i, p := range listed {
		streams[i] = p.Stream
	}
	uses := s.usageOf(ctx, peerQuery{Prefix: prefix, Streams: namesForQuery(streams)})
	nameOf := s.cachedNames()
	for i, p := range listed {
		views[i] = s.viewPlacement(p, nameOf, uses)
	}
	return views
}

// streamOf returns the stream of the path. The mux has decoded the escapes.
func streamOf(r *http.Request) lb.Stream {
	return lb.Stream{VHost: r.PathValue("vhost"), App: r.PathValue("app"), Name: r.PathValue("name")}
}

func (s *Server) getPlacement(r *http.Request) (object, error) {
	uses := s.usageOf(r.Context(), peerQuery{Stream: streamOf(r).String()})
	p, _, ok := s.config.Balancer.Lookup(streamOf(r))
	if !ok {
		return nil, wrap(lb.ErrNotFound, "placement of %s", streamOf(r).Short())
	}
	view := s.viewPlacement(p, s.nameOf, uses)
	view.Freshness = s.freshness()
	return withData(view), nil
}

func (s *Server) history(r *http.Request) (object, error) {
	views := []eventView{}
	for _, e := range s.config.Balancer.History(streamOf(r)) {
		views = append(views, s.viewEvent(e))
	}
	return withData(object{"stream": streamOf(r).String(), "events": views}), nil
}

func (s *Server) forget(r *http.Request) (object, error) {
	err := s.config.Balancer.Forget(r.Context(), streamOf(r))
	return nil, wrap(err, "placement of %s", streamOf(r).Short())
}

func (s *Server) move(r *http.Request) (object, error) {
	var body struct {
		Origin string `json:"origin"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Origin == "" {
		return nil, badField("origin", "is missing")
	}
	auditDetail(r, "origin", body.Origin)
	to, err := s.resolveOrigin(body.Origin)
	if err == nil {
		err = s.moveTo(r, to)
	}
	return nil, wrap(err, "move %s", streamOf(r).Short())
}

// moveTimeout is how long a request waits for the next key frame. It is below the client's timeout.
const moveTimeout = 12 * time.Second

// moveTo moves the stream of the path, and warns unless it has arrived with all its clients.
func (s *Server) moveTo(r *http.Request, to lb.OriginID) error {
	stream := streamOf(r)
	before, _, _ := s.config.Balancer.Lookup(stream)
	obstacle := s.cannotMove(before, s.usageOf(r.Context(), peerQuery{Stream: stream.String()})[stream.String()])
	ctx, cancel := context.WithTimeout(r.Context(), moveTimeout)
	defer cancel()
	if err := s.config.Balancer.Move(ctx, stream, to); err != nil || before.Origin == to {
		return err
	}
	if obstacle != "" {
		warn(r, obstacle)
	}
	if p, _, _ := s.config.Balancer.Lookup(stream); p.StateOn(to) == lb.Joining {
		warn(r, "the move is still under way; srsx placement get shows it")
	}
	return nil
}

// cut returns one page of a list.
func cut[T any](all []T, p page) []T {
	all = all[min(p.start, len(all)):]
	return all[:min(p.count, len(all))]
}
