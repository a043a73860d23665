package admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/kind"
)

// drainsAPI plans and starts the drains of origins, and reports the clients that they cut.
type drainsAPI struct {
	balancer lb.Balancer
	peers    *peers.Group
	names    *originNames
	views    *views
	finder   *discovery.Finder
	profile  func(lb.Origin) kind.Profile
}

func (a *drainsAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/origins/{id}/plan", do: a.names.onOrigin(a.plan), id: "planDrain", query: "count:integer", data: drainPlan{}},
		{route: "GET /api/v1/origins/{id}/cuts", do: a.names.onOrigin(a.cuts), id: "listCuts", query: "within", data: cutList{}},
	}
}

// The state has no mark for a drain that moves only movable streams, and needs none: a stream with a
// client that cannot move stays until the deadline, so that drain has a deadline that never comes.
const (
	century       = 100 * 365 * 24 * time.Hour // the API shows no later deadline
	neverDeadline = 2 * century
)

// movesOnlyMovable reports whether an origin has such a drain.
func movesOnlyMovable(o lb.Origin) bool {
	return o.Evacuating && o.HasDeadline() && time.Until(o.DrainUntil) >= century
}

// drainRequest is the body of a drain.
type drainRequest struct {
	Deadline    string `json:"deadline"`     // a duration such as 30m, after which the remaining sessions end
	Keep        bool   `json:"keep"`         // move no stream away
	OnlyMovable bool   `json:"only_movable"` // move only the streams whose clients can all follow; not with Keep or Deadline
}

// until returns when the remaining sessions end, or zero.
func (d drainRequest) until() (time.Time, error) {
	switch {
	case d.OnlyMovable && d.Keep:
		return time.Time{}, jsonapi.BadField("only_movable", "contradicts keep, which moves nothing")
	case d.OnlyMovable && d.Deadline != "":
		return time.Time{}, jsonapi.BadField("only_movable", "contradicts deadline, which ends the streams that stay")
	case d.OnlyMovable:
		return time.Now().Add(neverDeadline), nil
	case d.Deadline == "":
		return time.Time{}, nil
	}
	left, err := time.ParseDuration(d.Deadline)
	if err != nil || left < 0 {
		return time.Time{}, jsonapi.BadField("deadline", "is not a duration such as 10m")
	}
	return time.Now().Add(left), nil
}

// start moves the origin's streams away, unless it is to keep them. The remaining sessions end after
// the given duration, if there is one.
func (a *drainsAPI) start(r *http.Request, id lb.OriginID) error {
	var body drainRequest
	if err := jsonapi.Decode(r, &body); err != nil {
		return err
	}
	jsonapi.AuditDetail(r, "deadline", body.Deadline)
	until, err := body.until()
	if err != nil {
		return err
	}
	if body.Keep {
		jsonapi.AuditDetail(r, "keep", true)
		return a.balancer.Drain(r.Context(), id, until)
	}
	if body.OnlyMovable {
		jsonapi.AuditDetail(r, "only_movable", true)
	}
	var fixed peers.Clients
	if until.IsZero() { // before the drain ends their sessions
		fixed, _ = a.peers.FixedClients(r.Context(), id, nil, 1)
	}
	err = a.balancer.Evacuate(r.Context(), id, until)
	if err != nil {
		return err
	}
	if fixed.Total > 0 {
		jsonapi.Warn(r, fmt.Sprintf("clients that cannot move, and are cut when their stream moves: %d", fixed.Total))
	}
	o, _ := a.balancer.Origin(id)
	idle := a.idleOn(r.Context(), id)
	found := slices.DeleteFunc(foundOn(a.balancer, o), func(s lb.Stream) bool { return idle[s] })
	if len(found) > 0 {
		jsonapi.Warn(r, "streams that came without srsx cannot move: "+firstFew(shortNames(found)))
	}
	return nil
}

// maxListedClients bounds the clients in a response.
const maxListedClients = 1000

// cuts lists the clients that have lost an origin, at all peers.
func (a *drainsAPI) cuts(r *http.Request, id lb.OriginID) (object, error) {
	within, err := time.ParseDuration(cmp.Or(r.URL.Query().Get("within"), "1h"))
	if err != nil || within < 0 {
		return nil, jsonapi.BadField("within", "is not a duration such as 10m")
	}
	cut, silent := a.peers.CutClients(r.Context(), id, within, maxListedClients)
	if _, known := a.balancer.Origin(id); !known && cut.Total == 0 {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	body := a.viewClients(cut, silent)
	body["pending"] = cut.Pending
	return jsonapi.WithData(body), nil
}

func (a *drainsAPI) viewClients(clients peers.Clients, silent []string) object {
	nameOf := a.names.cached()
	for i := range clients.Listed {
		client := &clients.Listed[i]
		client.Display = displayOf(client.Stream)
		client.OriginName = nameOf(client.Origin)
	}
	return object{"total": clients.Total, "clients": clients.Listed, "silent": silent}
}

// idleOn returns the found streams of an origin that have no publisher. A drain gives them up.
func (a *drainsAPI) idleOn(ctx context.Context, id lb.OriginID) map[lb.Stream]bool {
	o, _ := a.balancer.Origin(id)
	if len(foundOn(a.balancer, o)) == 0 {
		return nil
	}

	listing, _ := a.finder.List(ctx, o.Origin) // without a list, all count as published
	return listing.Idle()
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
