package admin

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"srsx/lb"
)

// originView is an origin as the API shows it. Times are RFC 3339.
type originView struct {
	ID         lb.OriginID  `json:"id"`
	DeviceID   string       `json:"device_id"`
	IP         string       `json:"ip"`
	Server     string       `json:"server"`
	Service    string       `json:"service"`
	PID        string       `json:"pid"`
	State      string       `json:"state"`
	Weight     uint32       `json:"weight"`
	MaxStreams uint32       `json:"max_streams,omitempty"`
	Labels     []string     `json:"labels,omitempty"`
	Static     bool         `json:"static"`
	Streams    int          `json:"streams"`
	Endpoints  lb.Endpoints `json:"endpoints"`
	LastSeen   *time.Time   `json:"last_seen"` // null: no heartbeats
	UpSince    time.Time    `json:"up_since"`
	DrainUntil *time.Time   `json:"drain_until,omitempty"`
	Load       *lb.Load     `json:"load,omitempty"`
	Freshness  *Freshness   `json:"freshness,omitempty"` // omitted in lists
}

func viewOrigin(o lb.OriginStatus) originView {
	v := originView{
		ID: o.ID, DeviceID: o.DeviceID, IP: o.IP, Server: o.Incarnation.Server, Service: o.Incarnation.Service,
		PID: o.Incarnation.PID, State: o.State.String(), Weight: o.Weight, MaxStreams: o.MaxStreams, Labels: o.Labels,
		Static: o.Static, Streams: o.Streams, Endpoints: o.Endpoints, UpSince: o.UpSince, Load: o.Load,
	}
	if !o.LastSeen.IsZero() {
		v.LastSeen = &o.LastSeen
	}
	if !o.DrainUntil.IsZero() && time.Until(o.DrainUntil) < 100*365*24*time.Hour { // later: no deadline
		v.DrainUntil = &o.DrainUntil
	}
	return v
}

func (s *Server) origins(*http.Request) (map[string]any, error) {
	all := s.config.Balancer.Origins()
	views, alive := make([]originView, 0, len(all)), 0
	for _, o := range all {
		views = append(views, viewOrigin(o))
		if o.State != lb.Down {
			alive++
		}
	}
	return data(s.withFreshness(map[string]any{"total": len(all), "alive": alive, "origins": views})), nil
}

func data(v any) map[string]any { return map[string]any{"data": v} }

func (s *Server) origin(r *http.Request) (map[string]any, error) {
	o, ok := s.config.Balancer.Origin(lb.OriginID(r.PathValue("id")))
	if !ok {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	view := viewOrigin(o)
	view.Freshness = s.freshness()
	return data(view), nil
}

// MaxWeight is the highest weight of an origin.
const MaxWeight = 10000

// changeOrigin serves drain, ready and weight.
func (s *Server) changeOrigin(r *http.Request) (map[string]any, error) {
	id := lb.OriginID(r.PathValue("id"))
	var body struct {
		Deadline string  `json:"deadline"` // duration; empty: none
		Weight   *uint32 `json:"weight"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	var err error
	switch r.PathValue("verb") {
	case "drain":
		detail(r, "deadline", body.Deadline)
		err = s.drain(r, id, body.Deadline)
	case "ready":
		err = s.config.Balancer.Ready(r.Context(), id)
	case "weight":
		if body.Weight == nil || *body.Weight > MaxWeight {
			return nil, badField("weight", fmt.Sprintf("is not a number from 0 to %d", MaxWeight))
		}
		detail(r, "weight", *body.Weight)
		err = s.config.Balancer.SetWeight(r.Context(), id, *body.Weight)
	default:
		return nil, &apiError{http.StatusNotFound, "no such path: want drain, ready or weight"}
	}
	if err != nil {
		return nil, fmt.Errorf("origin %q: %w", id, err)
	}
	return nil, nil
}

// drain ends the origin's remaining sessions after the given duration, if there is one.
func (s *Server) drain(r *http.Request, id lb.OriginID, after string) error {
	var deadline time.Time
	if after != "" {
		d, err := time.ParseDuration(after)
		if err != nil || d < 0 {
			return badField("deadline", "is not a duration such as 10m")
		}
		deadline = time.Now().Add(d)
	}
	return s.config.Balancer.Drain(r.Context(), id, deadline)
}

// maxPlan bounds the streams in a drain plan, because planning blocks other decisions.
const maxPlan = 10000

// planDrain says where the streams of an origin would go, and changes nothing.
func (s *Server) planDrain(r *http.Request) (map[string]any, error) {
	id := lb.OriginID(r.PathValue("id"))
	shifts, err := s.config.Balancer.PlanDrain(r.Context(), id, maxPlan)
	if err != nil {
		return nil, fmt.Errorf("origin %q: %w", id, err)
	}
	streams, takers := make([]map[string]any, 0, len(shifts)), make(map[lb.OriginID]int)
	for _, shift := range shifts {
		streams = append(streams, map[string]any{"stream": shift.Stream.String(), "to": shift.To, "reason": shift.Reason})
		takers[shift.To]++
	}
	unplaceable := takers[""]
	delete(takers, "")
	o, _ := s.config.Balancer.Origin(id)
	return data(map[string]any{"origin": id, "total": o.Streams, "takers": takers, "homeless": unplaceable, "streams": streams}), nil
}

func (s *Server) removeOrigin(r *http.Request) (map[string]any, error) {
	if err := s.config.Balancer.Remove(r.Context(), lb.OriginID(r.PathValue("id"))); err != nil {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), err)
	}
	return nil, nil
}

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
func (s *Server) placements(r *http.Request) (map[string]any, error) {
	query := r.URL.Query()
	start, err := number(query.Get("start"), 0)
	if err != nil {
		return nil, badField("start", err.Error())
	}
	count, err := number(query.Get("count"), 1<<31)
	if err != nil {
		return nil, badField("count", err.Error())
	}
	prefix, origin := query.Get("prefix"), lb.OriginID(query.Get("origin"))
	sessions := s.countSessions(r.Context(), peerQuery{Prefix: prefix})
	views, total := []placementView{}, 0
	for p := range s.config.Balancer.Placements() {
		name := p.Stream.String()
		if origin != "" && p.Origin != origin || !hasPrefix(name, prefix) {
			continue
		}
		if total++; total > start && len(views) < count {
			views = append(views, viewPlacement(p.Placement, sessions[name]))
		}
	}
	return data(s.withFreshness(map[string]any{"total": total, "placements": views})), nil
}

// hasPrefix matches a stream's text with or without the default vhost.
func hasPrefix(stream, prefix string) bool {
	return strings.HasPrefix(stream, prefix) || strings.HasPrefix(strings.TrimPrefix(stream, lb.DefaultVHost+"/"), prefix)
}

var errNumber = errors.New("is not a number")

func number(text string, missing int) (int, error) {
	if text == "" {
		return missing, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, errNumber
	}
	return int(n), nil
}

// stream returns the stream of the path. The mux has decoded the escapes.
func stream(r *http.Request) lb.Stream {
	return lb.Stream{VHost: r.PathValue("vhost"), App: r.PathValue("app"), Name: r.PathValue("name")}
}

func unplaced(s lb.Stream) error { return fmt.Errorf("placement of %s: %w", s, lb.ErrNotFound) }

func (s *Server) placement(r *http.Request) (map[string]any, error) {
	name := stream(r).String()
	sessions := s.countSessions(r.Context(), peerQuery{Stream: name})[name]
	p, _, ok := s.config.Balancer.Lookup(stream(r))
	if !ok {
		return nil, unplaced(stream(r))
	}
	view := viewPlacement(p, sessions)
	view.Freshness = s.freshness()
	return data(view), nil
}

// explain takes this peer's view: it skips ejected origins.
func (s *Server) explain(r *http.Request) (map[string]any, error) {
	want := lb.Want{Stream: stream(r), Avoid: s.config.Sessions.Ejected()}
	switch p := r.URL.Query().Get("protocol"); p {
	case "", "rtmp":
		want.Protocol = lb.RTMP
	case "http":
		want.Protocol = lb.HTTP
	case "api":
		want.Protocol = lb.API
	case "srt":
		want.Protocol = lb.SRT
	case "rtc":
		want.Protocol = lb.RTC
	default:
		return nil, badField("protocol", "is none of rtmp, http, api, srt, rtc")
	}
	e, err := s.config.Balancer.Explain(r.Context(), want)
	if err != nil {
		return nil, fmt.Errorf("explain %s: %w", want.Stream, err)
	}
	body := map[string]any{
		"stream": e.Stream.String(), "protocol": want.Protocol.String(), "rule": e.Rule, "pool": e.Pool,
		"candidates": e.Candidates, "placed": nil,
	}
	if e.Placed != nil {
		name := e.Stream.String()
		body["placed"] = viewPlacement(*e.Placed, s.countSessions(r.Context(), peerQuery{Stream: name})[name])
	}
	return data(body), nil
}

// eventView is an event as the API shows it.
type eventView struct {
	At     time.Time   `json:"at"`
	Kind   string      `json:"kind"`
	Stream string      `json:"stream,omitempty"`
	Origin lb.OriginID `json:"origin,omitempty"`
	From   lb.OriginID `json:"from,omitempty"`
	Peer   string      `json:"peer,omitempty"` // for leader and peer events
	Epoch  uint64      `json:"epoch,omitempty"`
	Reason string      `json:"reason,omitempty"`
}

func viewEvent(e lb.Event) eventView {
	v := eventView{At: e.At, Kind: string(e.Kind), Origin: e.Origin, From: e.From, Epoch: e.Generation, Reason: e.Reason}
	if !e.Stream.IsZero() {
		v.Stream = e.Stream.String()
	}
	return v
}

func (s *Server) history(r *http.Request) (map[string]any, error) {
	views := []eventView{}
	for _, e := range s.config.Balancer.History(stream(r)) {
		views = append(views, viewEvent(e))
	}
	return data(map[string]any{"stream": stream(r).String(), "events": views}), nil
}

func (s *Server) forget(r *http.Request) (map[string]any, error) {
	if err := s.config.Balancer.Forget(r.Context(), stream(r)); err != nil {
		return nil, fmt.Errorf("placement of %s: %w", stream(r), err)
	}
	return nil, nil
}

func (s *Server) move(r *http.Request) (map[string]any, error) {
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
	if err := s.config.Balancer.Move(r.Context(), stream(r), body.Origin); err != nil {
		return nil, fmt.Errorf("move %s: %w", stream(r), err)
	}
	return nil, nil
}

func (s *Server) pulls(*http.Request) (map[string]any, error) {
	pulls := append([]Pull{}, s.config.Pulls()...)
	return data(map[string]any{"total": len(pulls), "streams": pulls}), nil
}

func (s *Server) members(*http.Request) (map[string]any, error) {
	return data(map[string]any{"members": s.config.Members()}), nil
}

// leader also reports why no stream can be placed, if so.
func (s *Server) leader(*http.Request) (map[string]any, error) {
	body := map[string]any{"leader": s.config.Leader()}
	if err := s.config.Sessions.Decisive(); err != nil {
		body["undecided"] = strings.TrimPrefix(err.Error(), lb.ErrUndecided.Error()+": ")
	}
	return data(body), nil
}

// events sends server-sent events until the client leaves. ?recent adds past events first. A slow
// client is disconnected, since it must read the state again anyway.
func (s *Server) events(w http.ResponseWriter, r *http.Request) {
	control := http.NewResponseController(w)
	_ = control.SetReadDeadline(time.Time{})
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusOK)
	recent, live := s.timeline.follow()
	defer s.timeline.leave(live)
	var text []byte
	if r.URL.Query().Has("recent") {
		text = appendEvents(nil, recent...)
	}
	text = append(text, ": live\n\n"...)
	const keepAlive, writeTimeout = 15 * time.Second, 10 * time.Second
	beat := time.NewTicker(keepAlive)
	defer beat.Stop()
	for {
		_ = control.SetWriteDeadline(time.Now().Add(writeTimeout))
		if _, err := w.Write(text); err != nil || control.Flush() != nil {
			return
		}
		select {
		case <-r.Context().Done():
			return
		case <-beat.C:
			text = []byte(": quiet\n\n")
		case e, ok := <-live:
			if !ok {
				return
			}
			text = appendEvents(nil, e)
		}
	}
}

func appendEvents(text []byte, events ...eventView) []byte {
	for _, e := range events {
		if body, err := json.Marshal(e); err == nil {
			text = fmt.Appendf(text, "data: %s\n\n", body)
		}
	}
	return text
}
