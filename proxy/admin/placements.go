package admin

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"srsx/lb"
)

// placementView is a placement as the API shows it.
type placementView struct {
	Stream     string      `json:"stream"`
	VHost      string      `json:"vhost"`
	App        string      `json:"app"`
	Name       string      `json:"name"`
	Origin     lb.OriginID `json:"origin"`
	Epoch      uint64      `json:"epoch"`
	PlacedAt   time.Time   `json:"placed_at"`
	Publishing bool        `json:"publishing"`
	Sessions   int         `json:"sessions"`
	Freshness  *Freshness  `json:"freshness,omitempty"` // omitted in lists
}

func viewPlacement(p lb.Placement, counts map[string]int) placementView {
	name := p.Stream.String()
	return placementView{
		Stream: name, VHost: p.Stream.VHost, App: p.Stream.App, Name: p.Stream.Name,
		Origin: p.Origin, Epoch: p.Generation, PlacedAt: p.PlacedAt, Publishing: p.Publishing, Sessions: counts[name],
	}
}

func (s *Server) listPlacements(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	prefix, origin := r.URL.Query().Get("prefix"), lb.OriginID(r.URL.Query().Get("origin"))
	listed, total := s.config.Balancer.List(lb.ListQuery{Prefix: prefix, Origin: origin, Start: part.start, Count: part.count})
	views := s.viewPlacements(r.Context(), prefix, listed)
	return withData(s.withFreshness(object{"total": total, "placements": views})), nil
}

// viewPlacements adds the session counts. For a short list, peers look up each stream. For a long
// one they scan their sessions for the prefix, as older releases always do.
func (s *Server) viewPlacements(ctx context.Context, prefix string, listed []lb.Placement) []placementView {
	const maxNamed = 500 // keeps a query below 1 MB
	views, query := make([]placementView, len(listed)), peerQuery{Prefix: prefix}
	if len(listed) == 0 {
		return views
	}
	if len(listed) <= maxNamed {
		for _, p := range listed {
			query.Streams = append(query.Streams, p.Stream.String())
		}
	}
	counts := s.countSessions(ctx, query)
	for i, p := range listed {
		views[i] = viewPlacement(p, counts)
	}
	return views
}

// streamOf returns the stream of the path. The mux has decoded the escapes.
func streamOf(r *http.Request) lb.Stream {
	return lb.Stream{VHost: r.PathValue("vhost"), App: r.PathValue("app"), Name: r.PathValue("name")}
}

func (s *Server) getPlacement(r *http.Request) (object, error) {
	counts := s.countSessions(r.Context(), peerQuery{Stream: streamOf(r).String()})
	p, _, ok := s.config.Balancer.Lookup(streamOf(r))
	if !ok {
		return nil, wrap(lb.ErrNotFound, "placement of %s", streamOf(r))
	}
	view := viewPlacement(p, counts)
	view.Freshness = s.freshness()
	return withData(view), nil
}

// explain takes this peer's view: it skips ejected origins.
func (s *Server) explain(r *http.Request) (object, error) {
	protocols := map[string]lb.Protocol{"rtmp": lb.RTMP, "http": lb.HTTP, "api": lb.API, "srt": lb.SRT, "rtc": lb.RTC}
	protocol, ok := protocols[cmp.Or(r.URL.Query().Get("protocol"), "rtmp")]
	if !ok {
		return nil, badField("protocol", "is none of rtmp, http, api, srt, rtc")
	}
	want := lb.Want{Stream: streamOf(r), Protocol: protocol, Avoid: s.config.Sessions.Ejected()}
	e, err := s.config.Balancer.Explain(r.Context(), want)
	if err != nil {
		return nil, fmt.Errorf("explain %s: %w", want.Stream, err)
	}
	body := object{
		"stream": e.Stream.String(), "protocol": want.Protocol.String(), "rule": e.Rule, "pool": e.Pool,
		"candidates": e.Candidates, "placed": nil,
	}
	if e.Placed != nil {
		body["placed"] = viewPlacement(*e.Placed, s.countSessions(r.Context(), peerQuery{Stream: e.Stream.String()}))
	}
	return withData(body), nil
}

func (s *Server) history(r *http.Request) (object, error) {
	views := []eventView{}
	for _, e := range s.config.Balancer.History(streamOf(r)) {
		views = append(views, viewEvent(e))
	}
	return withData(object{"stream": streamOf(r).String(), "events": views}), nil
}

func (s *Server) forget(r *http.Request) (object, error) {
	err := s.config.Balancer.Forget(r.Context(), streamOf(r))
	return nil, wrap(err, "placement of %s", streamOf(r))
}

func (s *Server) move(r *http.Request) (object, error) {
	var body struct {
		Origin lb.OriginID `json:"origin"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if body.Origin == "" {
		return nil, badField("origin", "is missing")
	}
	auditDetail(r, "origin", body.Origin)
	err := s.config.Balancer.Move(r.Context(), streamOf(r), body.Origin)
	return nil, wrap(err, "move %s", streamOf(r))
}
