package admin

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"time"

	"srsx/lb"
)

// originView is an origin as the API shows it. Times are RFC 3339.
type originView struct {
	Name       string       `json:"name"`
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
	Moving     bool         `json:"moving"`          // its drain moves the streams away
	Found      int          `json:"found,omitempty"` // streams that came without srsx; omitted in lists
	Load       *lb.Load     `json:"load,omitempty"`
	Freshness  *Freshness   `json:"freshness,omitempty"` // omitted in lists
}

func viewOrigin(o lb.OriginStatus) originView {
	v := originView{
		Name: o.Name(), ID: o.ID, DeviceID: o.DeviceID, IP: o.IP, Server: o.Incarnation.Server, Service: o.Incarnation.Service,
		PID: o.Incarnation.PID, State: o.State.String(), Weight: o.Weight, MaxStreams: o.MaxStreams, Labels: o.Labels,
		Static: o.Static, Streams: o.Streams, Endpoints: o.Endpoints, UpSince: o.UpSince, Load: o.Load, Moving: o.Evacuating,
	}
	if !o.LastSeen.IsZero() {
		v.LastSeen = &o.LastSeen
	}
	if !o.DrainUntil.IsZero() && time.Until(o.DrainUntil) < 100*365*24*time.Hour { // later: no deadline
		v.DrainUntil = &o.DrainUntil
	}
	return v
}

// syncTimeout allows for a leader on another continent.
const syncTimeout = 500 * time.Millisecond

// syncHeartbeats precedes a reply with last_seen and load. Without a leader, the reply has the last known.
func (s *Server) syncHeartbeats(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_ = s.config.Balancer.SyncHeartbeats(ctx) // a read needs no leader
}

func (s *Server) listOrigins(r *http.Request) (object, error) {
	part, err := pageOf(r, math.MaxInt32)
	if err != nil {
		return nil, err
	}
	s.syncHeartbeats(r.Context())
	all := s.config.Balancer.Origins()
	views := make([]originView, 0, len(all))
	alive := 0
	for _, o := range all {
		views = append(views, viewOrigin(o))
		if o.State != lb.Down {
			alive++
		}
	}
	return withData(s.withFreshness(object{"total": len(all), "alive": alive, "origins": cut(views, part)})), nil
}

func (s *Server) getOrigin(r *http.Request, id lb.OriginID) (object, error) {
	s.syncHeartbeats(r.Context())
	o, ok := s.config.Balancer.Origin(id)
	if !ok {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	view := viewOrigin(o)
	view.Found = len(s.foundOn(o))
	view.Freshness = s.freshness()
	return withData(view), nil
}

// MaxWeight is the highest weight of an origin.
const MaxWeight = 10000

// changeOrigin serves drain, ready and weight.
func (s *Server) changeOrigin(r *http.Request, id lb.OriginID) (object, error) {
	var err error
	switch r.PathValue("verb") {
	case "drain":
		err = s.drain(r, id)
	case "ready":
		err = decode(r, &struct{}{})
		if err == nil {
			err = s.config.Balancer.Ready(r.Context(), id)
		}
	case "weight":
		err = s.setWeight(r, id)
	default:
		return nil, refuse(http.StatusNotFound, "no such path: want drain, ready or weight")
	}
	return nil, wrap(err, "origin %q", r.PathValue("id"))
}

func (s *Server) setWeight(r *http.Request, id lb.OriginID) error {
	var body struct {
		Weight *uint32 `json:"weight"`
	}
	if err := decode(r, &body); err != nil {
		return err
	}
	if body.Weight == nil || *body.Weight > MaxWeight {
		return badField("weight", fmt.Sprintf("is not a number from 0 to %d", MaxWeight))
	}
	auditDetail(r, "weight", *body.Weight)
	return s.config.Balancer.SetWeight(r.Context(), id, *body.Weight)
}

// drain moves the origin's streams away, unless it is to keep them. The remaining sessions end after
// the given duration, if there is one.
func (s *Server) drain(r *http.Request, id lb.OriginID) error {
	var body struct {
		Deadline string `json:"deadline"`
		Keep     bool   `json:"keep"`
	}
	if err := decode(r, &body); err != nil {
		return err
	}
	auditDetail(r, "deadline", body.Deadline)
	var deadline time.Time
	if body.Deadline != "" {
		d, err := time.ParseDuration(body.Deadline)
		if err != nil || d < 0 {
			return badField("deadline", "is not a duration such as 10m")
		}
		deadline = time.Now().Add(d)
	}
	if body.Keep {
		auditDetail(r, "keep", true)
		return s.config.Balancer.Drain(r.Context(), id, deadline)
	}
	if err := s.config.Balancer.Evacuate(r.Context(), id, deadline); err != nil {
		return err
	}
	s.warnOfOlderPeers(r, "the origin keeps its streams")
	o, _ := s.config.Balancer.Origin(id)
	if found := s.foundOn(o); len(found) > 0 {
		warn(r, "streams that came without srsx cannot move: "+firstFew(shortNames(found)))
	}
	return nil
}

func (s *Server) removeOrigin(r *http.Request, id lb.OriginID) (object, error) {
	err := s.config.Balancer.Remove(r.Context(), id)
	return nil, wrap(err, "origin %q", r.PathValue("id"))
}
