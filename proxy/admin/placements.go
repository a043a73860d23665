package admin

import (
	"cmp"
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

func viewPlacement(p lb.Placement, sessions int) placementView {
	return placementView{
		Stream: p.Stream.String(), VHost: p.Stream.VHost, App: p.Stream.App, Name: p.Stream.Name,
		Origin: p.Origin, Epoch: p.Generation, PlacedAt: p.PlacedAt, Publishing: p.Publishing, Sessions: sessions,
	}
}

// placements lists, filtered by prefix (of the stream's text, with or without
// its vhost) and origin, from start, count of them (default: all).
func (s *Server) placements(r *http.Request) (object, error) {
	query := r.URL.Query()
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	prefix, origin := query.Get("prefix"), lb.OriginID(query.Get("origin"))
	sessions := s.countSessions(r.Context(), peerQuery{Prefix: prefix})
	views, total := []placementView{}, 0
	for p := range s.config.Balancer.Placements() {
		name := p.Stream.String()
		if origin != "" && p.Origin != origin || !p.Stream.HasPrefix(prefix) {
			continue
		}
		if total++; total > part.start && len(views) < part.count {
			views = append(views, viewPlacement(p.Placement, sessions[name]))
		}
	}
	return data(s.withFreshness(object{"total": total, "placements": views})), nil
}

// stream returns the stream of the path. The mux has decoded the escapes.
func stream(r *http.Request) lb.Stream {
	return lb.Stream{VHost: r.PathValue("vhost"), App: r.PathValue("app"), Name: r.PathValue("name")}
}

func (s *Server) placement(r *http.Request) (object, error) {
	name := stream(r).String()
	sessions := s.countSessions(r.Context(), peerQuery{Stream: name})[name]
	p, _, ok := s.config.Balancer.Lookup(stream(r))
	if !ok {
		return nil, wrap(lb.ErrNotFound, "placement of %s", stream(r))
	}
	view := viewPlacement(p, sessions)
	view.Freshness = s.freshness()
	return data(view), nil
}

// explain takes this peer's view: it skips ejected origins.
func (s *Server) explain(r *http.Request) (object, error) {
	protocols := map[string]lb.Protocol{"rtmp": lb.RTMP, "http": lb.HTTP, "api": lb.API, "srt": lb.SRT, "rtc": lb.RTC}
	protocol, ok := protocols[cmp.Or(r.URL.Query().Get("protocol"), "rtmp")]
	if !ok {
		return nil, badField("protocol", "is none of rtmp, http, api, srt, rtc")
	}
	want := lb.Want{Stream: stream(r), Protocol: protocol, Avoid: s.config.Sessions.Ejected()}
	e, err := s.config.Balancer.Explain(r.Context(), want)
	if err != nil {
		return nil, fmt.Errorf("explain %s: %w", want.Stream, err)
	}
	body := object{
		"stream": e.Stream.String(), "protocol": want.Protocol.String(), "rule": e.Rule, "pool": e.Pool,
		"candidates": e.Candidates, "placed": nil,
	}
	if e.Placed != nil {
		name := e.Stream.String()
		body["placed"] = viewPlacement(*e.Placed, s.countSessions(r.Context(), peerQuery{Stream: name})[name])
	}
	return data(body), nil
}

func (s *Server) history(r *http.Request) (object, error) {
	views := []eventView{}
	for _, e := range s.config.Balancer.History(stream(r)) {
		views = append(views, viewEvent(e))
	}
	return data(object{"stream": stream(r).String(), "events": views}), nil
}

func (s *Server) forget(r *http.Request) (object, error) {
	err := s.config.Balancer.Forget(r.Context(), stream(r))
	return nil, wrap(err, "placement of %s", stream(r))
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
	detail(r, "origin", body.Origin)
	err := s.config.Balancer.Move(r.Context(), stream(r), body.Origin)
	return nil, wrap(err, "move %s", stream(r))
}
