package admin

import (
	"context"
	"net/http"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
)

// placementsAPI lists, explains, moves and forgets the placements of streams.
type placementsAPI struct {
	balancer lb.Balancer
	state    sharedState
	peers    *peers.Group
	names    *originNames
	views    *views
	router   Router
	limits   func() *lb.Limits
}

const placementRoute = "/api/v1/placements/{vhost}/{app}/{name}"

func (a *placementsAPI) operations() []operation {
	return []operation{
		{
			route: "GET /api/v1/placements", do: a.state.orConsistent(withPage(a.list)),
			id: "listPlacements", query: "prefix origin start:integer count:integer consistent:boolean", data: placementList{},
		},
		{
			route: "GET " + placementRoute, do: a.state.orConsistent(a.get),
			id: "getPlacement", query: "consistent:boolean", data: placementView{},
		},
		{route: "GET " + placementRoute + "/history", do: a.history, id: "getPlacementHistory", data: streamHistory{}},
		{route: "GET " + placementRoute + "/explain", do: a.explain, id: "explainPlacement", query: "protocol", data: explanation{}},
		{route: "PUT " + placementRoute, do: withBody(a.move), id: "movePlacement", body: moveRequest{}},
		{route: "DELETE " + placementRoute, do: a.forget, id: "forgetPlacement"},
	}
}

func (a *placementsAPI) list(r *http.Request, part jsonapi.Page) (object, error) {
	origin, err := a.names.resolve(r.URL.Query().Get("origin"))
	if err != nil {
		return nil, err
	}
	prefix := lb.EscapePrefix(r.URL.Query().Get("prefix")) // the form that the peers match
	listed, total := a.balancer.List(lb.ListQuery{Prefix: prefix, Origin: origin, Start: part.Start, Count: part.Count})
	views := a.viewPlacements(r.Context(), prefix, listed)
	return jsonapi.WithData(a.state.withFreshness(object{"total": total, "placements": views})), nil
}

// viewPlacements adds the session counts.
func (a *placementsAPI) viewPlacements(ctx context.Context, prefix string, listed []lb.Placement) []placementView {
	views := make([]placementView, len(listed))
	streams := make([]lb.Stream, len(listed))
	if len(listed) == 0 {
		return views
	}
	for i, p := range listed {
		streams[i] = p.Stream
	}
	uses := a.peers.Usage(ctx, prefix, streams)
	nameOf := a.names.cached()
	for i, p := range listed {
		views[i] = a.views.placement(p, nameOf, uses[p.Stream.String()])
	}
	return views
}

// streamOf returns the stream of the path. The mux has decoded the escapes.
func streamOf(r *http.Request) lb.Stream {
	return lb.Stream{VHost: r.PathValue("vhost"), App: r.PathValue("app"), Name: r.PathValue("name")}
}

func (a *placementsAPI) get(r *http.Request) (object, error) {
	usage := a.peers.UsageOf(r.Context(), streamOf(r))
	p, _, ok := a.balancer.Lookup(streamOf(r))
	if !ok {
		return nil, jsonapi.Wrap(lb.ErrNotFound, "placement of %s", streamOf(r).Short())
	}
	view := a.views.placement(p, a.names.of, usage)
	view.Freshness = a.state.freshness()
	return jsonapi.WithData(view), nil
}

func (a *placementsAPI) history(r *http.Request) (object, error) {
	views := []eventView{}
	for _, e := range a.balancer.History(streamOf(r)) {
		views = append(views, a.views.event(e))
	}
	return jsonapi.WithData(object{"stream": streamOf(r).String(), "events": views}), nil
}

func (a *placementsAPI) forget(r *http.Request) (object, error) {
	err := a.balancer.Forget(r.Context(), streamOf(r))
	return nil, jsonapi.Wrap(err, "placement of %s", streamOf(r).Short())
}

func (a *placementsAPI) move(r *http.Request, body moveRequest) (object, error) {
	if body.Origin == "" {
		return nil, jsonapi.BadField("origin", "is missing")
	}
	jsonapi.AuditDetail(r, "origin", body.Origin)
	to, err := a.names.resolveTarget(body.Origin)
	if err == nil {
		err = a.moveTo(r, to)
	}
	return nil, jsonapi.Wrap(err, "move %s", streamOf(r).Short())
}

// moveTo moves the stream of the path, and warns unless it has arrived with all its clients.
func (a *placementsAPI) moveTo(r *http.Request, to lb.OriginID) error {
	stream := streamOf(r)
	before, _, _ := a.balancer.Lookup(stream)
	obstacle := a.views.cannotMove(before, a.peers.UsageOf(r.Context(), stream))
	ctx, cancel := context.WithTimeout(r.Context(), moveTimeout)
	defer cancel()
	err := a.balancer.Move(ctx, stream, to)
	if err != nil || before.Origin == to {
		return err
	}
	if obstacle != "" {
		jsonapi.Warn(r, obstacle)
	}
	if p, _, _ := a.balancer.Lookup(stream); p.StateOn(to) == lb.Joining {
		jsonapi.Warn(r, "the move is still under way; srsx placement get shows it")
	}
	return nil
}
