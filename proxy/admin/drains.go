package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
)

// drainsAPI plans and starts the drains of origins.
type drainsAPI struct {
	balancer lb.Balancer
	peers    *peers.Group
	names    *originNames
	views    *views
}

// start moves the origin's streams away, unless it is to keep them. The remaining sessions end after
// the given duration, if there is one.
func (a *drainsAPI) start(r *http.Request, id lb.OriginID) error {
	var body struct {
		Deadline string `json:"deadline"`
		Keep     bool   `json:"keep"`
	}
	if err := jsonapi.Decode(r, &body); err != nil {
		return err
	}
	jsonapi.AuditDetail(r, "deadline", body.Deadline)
	var deadline time.Time
	if body.Deadline != "" {
		d, err := time.ParseDuration(body.Deadline)
		if err != nil || d < 0 {
			return jsonapi.BadField("deadline", "is not a duration such as 10m")
		}
		deadline = time.Now().Add(d)
	}
	if body.Keep {
		jsonapi.AuditDetail(r, "keep", true)
		return a.balancer.Drain(r.Context(), id, deadline)
	}
	if err := a.balancer.Evacuate(r.Context(), id, deadline); err != nil {
		return err
	}
	warnOfOlderPeers(r, a.balancer, "the origin keeps its streams")
	o, _ := a.balancer.Origin(id)
	if found := foundOn(a.balancer, o); len(found) > 0 {
		jsonapi.Warn(r, "streams that came without srsx cannot move: "+firstFew(shortNames(found)))
	}
	return nil
}

// maxPlan bounds the streams in a drain plan, because planning blocks other decisions.
const maxPlan = 10000

// plan says where the streams of an origin would go, and changes nothing.
func (a *drainsAPI) plan(r *http.Request, id lb.OriginID) (object, error) {
	count, err := jsonapi.IntParam(r, "count", maxPlan)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), leaderTimeout)
	defer cancel()
	shifts, err := a.balancer.PlanDrain(ctx, id, min(count, maxPlan))
	if err != nil {
		return nil, fmt.Errorf("origin %q: %w", id, err)
	}
	warnOfOlderPeers(r, a.balancer, "a drain moves no stream")
	streams, takers := a.viewShifts(r.Context(), shifts)
	unplaceable := takers[""]
	delete(takers, "")
	o, _ := a.balancer.Origin(id)
	return jsonapi.WithData(object{
		"origin": id, "origin_name": o.Name(), "total": o.Streams, "takers": takers, "homeless": unplaceable, "streams": streams,
	}), nil
}

// viewShifts also counts the streams by destination.
func (a *drainsAPI) viewShifts(ctx context.Context, shifts []lb.Shift) (views []object, takers map[lb.OriginID]int) {
	const maxHistories = 100 // each one reads the whole journal
	streams := make([]lb.Stream, len(shifts))
	for i, shift := range shifts {
		streams[i] = shift.Stream
	}
	uses := a.peers.Usage(ctx, "", streams)
	nameOf := a.names.cached()
	views = make([]object, len(shifts))
	takers = make(map[lb.OriginID]int)
	for i, shift := range shifts {
		p, _, _ := a.balancer.Lookup(shift.Stream)
		if p.Found() {
			shift.To = ""
			shift.Reason = ""
		}
		reason := cmp.Or(shift.Reason, a.views.cannotMove(p, uses[shift.Stream.String()]))
		if reason == "" && i < maxHistories {
			reason = a.views.lastFailure(p)
		}
		views[i] = object{"stream": shift.Stream.String(), "display": shift.Stream.Short(), "to": shift.To, "to_name": nameOf(shift.To), "reason": reason}
		takers[shift.To]++
	}
	return views, takers
}

// warnOfOlderPeers adds what a request does instead while streams cannot move.
func warnOfOlderPeers(r *http.Request, balancer lb.Balancer, effect string) {
	if err := balancer.CanMove(); err != nil {
		jsonapi.Warn(r, err.Error()+": "+effect)
	}
}

// foundOn returns the streams that came to an origin without srsx.
func foundOn(balancer lb.Balancer, o lb.OriginStatus) (found []lb.Stream) {
	placements, _ := balancer.List(lb.ListQuery{Origin: o.ID, Count: o.Streams})
	for _, p := range placements {
		if p.Found() {
			found = append(found, p.Stream)
		}
	}
	return found
}
