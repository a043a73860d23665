package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
)

// maxPlan bounds the streams in a drain plan, because planning blocks other decisions.
const maxPlan = 10000

// planCaveat is what no plan can know. It concerns only players, because a refused publisher stays where it is.
const planCaveat = "an origin that checks tokens itself may refuse a moved player whose token has expired; the plan does not show this"

// shiftView is one stream of a drain plan.
type shiftView struct {
	Stream  string      `json:"stream"`         // vhost/app/name, with percent escapes
	Display string      `json:"display"`        // the stream's name for people, without the default vhost
	To      lb.OriginID `json:"to"`             // the id of the origin that would get it; empty: it stays
	ToName  string      `json:"to_name"`        // the name of the origin To
	Moving  bool        `json:"moving"`         // its move is under way
	Idle    bool        `json:"idle,omitempty"` // the origin has it without a publisher
	Reason  string      `json:"reason"`         // what hinders the move, or how far it is; may be empty

	hasPlayers bool
}

// plan says where the streams of an origin would go, and which clients would not follow. It changes nothing.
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
	streams := a.viewShifts(r.Context(), id, shifts)
	takers := make(map[lb.OriginID]int)
	for _, s := range streams {
		takers[s.To]++
	}
	unplaceable := takers[""]
	delete(takers, "")
	o, _ := a.balancer.Origin(id)
	body := object{
		"origin": id, "origin_name": o.Name(), "total": o.Streams, "takers": takers, "homeless": unplaceable, "streams": streams,
		"cannot_move": a.viewClients(a.fixedClients(r.Context(), id, streams)),
	}
	if slices.ContainsFunc(streams, func(s shiftView) bool { return s.To != "" && s.hasPlayers }) {
		body["caveat"] = planCaveat
	}
	return jsonapi.WithData(body), nil
}

func (a *drainsAPI) viewShifts(ctx context.Context, from lb.OriginID, shifts []lb.Shift) []shiftView {
	const maxHistories = 100 // each one reads the whole journal
	streams := make([]lb.Stream, len(shifts))
	for i, shift := range shifts {
		streams[i] = shift.Stream
	}
	uses := a.peers.Usage(ctx, "", streams)
	nameOf := a.names.cached()
	idle := a.idleOn(ctx, from)
	list := make([]shiftView, len(shifts))
	for i, shift := range shifts {
		view := shiftView{Stream: shift.Stream.String(), Display: shift.Stream.Short()}
		p, _, _ := a.balancer.Lookup(shift.Stream)
		obstacle := a.views.cannotMove(p, uses[view.Stream])
		players := uses[view.Stream].Sessions
		if p.Publishing {
			players--
		}
		view.hasPlayers = players > 0
		failure := ""
		if i < maxHistories {
			failure = a.views.lastFailure(p)
		}
		to, progress := moveUnderWay(p, from, nameOf)
		switch {
		case p.Found() && idle[p.Stream]:
			view.Idle = true
			view.Reason = "it has no publisher, so the drain gives it up; another origin with that path takes over"
		case p.Found():
			view.Reason = obstacle
		case to != "":
			view.To = to
			view.Moving = true
			view.Reason = joinReasons(progress, failure)
		default:
			view.To = shift.To
			view.Reason = cmp.Or(shift.Reason, joinReasons(failure, obstacle))
		}
		view.ToName = nameOf(view.To)
		list[i] = view
	}
	return list
}

// joinReasons joins two reasons, of which each may be empty.
func joinReasons(first, second string) string { return strings.Trim(first+"; "+second, "; ") }

// moveUnderWay returns where a stream is going from an origin, and how far it is. to is empty without a move.
func moveUnderWay(p lb.Placement, from lb.OriginID, nameOf func(lb.OriginID) string) (to lb.OriginID, progress string) {
	if state := p.StateOn(from); state == lb.Leaving || state == lb.Absent { // absent: the move has just ended
		return p.Origin, "it has reached " + nameOf(p.Origin) + ", and its players are changing over"
	}
	for _, c := range p.Copies {
		if c.State == lb.Joining && c.Replaces == from {
			return c.Origin, "it goes to " + nameOf(c.Origin) + " at its next key frame"
		}
	}
	return "", ""
}

// fixedClients returns the clients that cannot follow those of the streams that have an origin to go to.
func (a *drainsAPI) fixedClients(ctx context.Context, from lb.OriginID, streams []shiftView) (fixed peers.Clients, silent []string) {
	moves := make(peers.Moves)
	current, _ := a.balancer.Origin(from)
	for _, s := range streams {
		next, known := a.balancer.Origin(s.To)
		if !known {
			continue
		}

		moves[s.Stream] = unservedBy(next.Origin)
		if a.profile(next.Origin).Kind != a.profile(current.Origin).Kind {
			moves[s.Stream] = append(moves[s.Stream], peers.OtherKind)
		}
		if a.profile(next.Origin).FragmentedHLS != a.profile(current.Origin).FragmentedHLS {
			moves[s.Stream] = append(moves[s.Stream], peers.OtherHLS)
		}
	}
	if len(moves) == 0 {
		return peers.Clients{Listed: []peers.Client{}}, []string{}
	}
	return a.peers.FixedClients(ctx, from, moves, maxListedClients)
}

// unservedBy lists the protocols of players that an origin lacks.
func unservedBy(o lb.Origin) (protocols []string) {
	for _, protocol := range lb.CarriesMedia.Protocols() {
		if len(o.Endpoints.Of(protocol)) == 0 {
			protocols = append(protocols, protocol.String())
		}
	}
	return protocols
}
