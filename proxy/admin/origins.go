package admin

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/origin/discovery"
	"srsx/proxy/origin/kind"
)

// originsAPI lists and changes origins.
type originsAPI struct {
	balancer lb.Balancer
	state    sharedState
	names    *originNames
	drains   *drainsAPI
	finder   *discovery.Finder
	profile  func(lb.Origin) kind.Profile
	probe    func(context.Context, lb.Origin) error
}

func (a *originsAPI) operations() []operation {
	return []operation{
		{
			route: "GET /api/v1/origins", do: a.state.orConsistent(withPage(a.list)),
			id: "listOrigins", query: "start:integer count:integer consistent:boolean", data: originList{},
		},
		{
			route: "GET /api/v1/origins/{id}", do: a.state.orConsistent(a.names.onOrigin(a.get)),
			id: "getOrigin", query: "consistent:boolean", data: originView{},
		},
		{route: "GET /api/v1/origins/{id}/check", do: a.names.onOrigin(a.check), id: "checkOrigin", data: originCheck{}},
		{route: "PUT /api/v1/origins/{id}/{verb}", do: a.names.onOrigin(a.change), verb: "drain", id: "drainOrigin", body: drainRequest{}},
		{route: "PUT /api/v1/origins/{id}/{verb}", do: a.names.onOrigin(a.change), verb: "ready", id: "readyOrigin", body: none{}},
		{
			route: "PUT /api/v1/origins/{id}/{verb}", do: a.names.onOrigin(a.change),
			verb: "weight", id: "setOriginWeight", body: weightRequest{},
		},
		{route: "DELETE /api/v1/origins/{id}", do: a.names.onOrigin(a.remove), id: "removeOrigin"},
	}
}

// originView is an origin as the API shows it. Times are RFC 3339.
type originView struct {
	Name        string            `json:"name"`                  // its name for people: DeviceID, or else its id
	ID          lb.OriginID       `json:"id"`                    // its server id, or the id in the configuration
	DeviceID    string            `json:"device_id"`             // the name in its heartbeat; may be empty
	IP          string            `json:"ip"`                    // the address of its host
	Server      string            `json:"server"`                // the id that outlives a restart
	Service     string            `json:"service"`               // the id of this run
	PID         string            `json:"pid"`                   // the process id of this run
	Kind        string            `json:"kind"`                  // its product, as in the setting kind; empty: not known yet
	Version     string            `json:"version"`               // the product's version; empty if the origin does not tell
	State       string            `json:"state"`                 // up, down or draining
	WhyDown     string            `json:"why_down,omitempty"`    // why it is down, for people
	DownCode    string            `json:"down_code,omitempty"`   // tls or silent_port; other failures have no code
	Weight      uint32            `json:"weight"`                // its share of the load, relative to the others; 100 by default
	MaxStreams  uint32            `json:"max_streams,omitempty"` // the most streams that it may get; absent: no limit
	Labels      []string          `json:"labels,omitempty"`      // the pools that it belongs to
	Static      bool              `json:"static"`                // it comes from the configuration, and not from a heartbeat
	Streams     int               `json:"streams"`               // the number of its streams, with copies
	Endpoints   lb.Endpoints      `json:"endpoints"`             // where it serves each protocol
	LastSeen    *time.Time        `json:"last_seen"`             // the time of its last heartbeat; null: none
	UpSince     time.Time         `json:"up_since"`              // when it last came up
	DrainUntil  *time.Time        `json:"drain_until,omitempty"` // when its drain ends the remaining sessions
	Moving      bool              `json:"moving"`                // its drain moves the streams away
	OnlyMovable bool              `json:"only_movable"`          // its drain moves only the streams whose clients can all follow
	Found       int               `json:"found,omitempty"`       // the number of streams that came without srsx; omitted in lists
	Load        *lb.Load          `json:"load,omitempty"`        // the origin's own latest figures
	Freshness   *client.Freshness `json:"freshness,omitempty"`   // how current this peer's state is; omitted in lists
}

// The values of an origin's down_code. Other failures have none.
const (
	DownForTLS     = "tls"
	DownForSilence = "silent_port"
)

func downCode(why lb.Verdict) string {
	if why.Has(lb.FaultSilentPort) {
		return DownForSilence
	}
	if why.Has(lb.FaultTLS) {
		return DownForTLS
	}

	return ""
}

func (a *originsAPI) view(o lb.OriginStatus) originView {
	v := originView{
		Name: o.Name(), ID: o.ID, DeviceID: o.DeviceID, IP: o.IP, Server: o.Incarnation.Server, Service: o.Incarnation.Service,
		PID: o.Incarnation.PID, State: o.State.String(), Weight: o.Weight, MaxStreams: o.MaxStreams, Labels: o.Labels,
		Static: o.Static, Streams: o.Streams, Endpoints: o.Endpoints, UpSince: o.UpSince, Load: o.Load, Moving: o.Evacuating,
		OnlyMovable: movesOnlyMovable(o.Origin), WhyDown: o.WhyDown.Text, DownCode: downCode(o.WhyDown),
	}
	if profile := a.profile(o.Origin); profile.Known {
		v.Kind = profile.Kind.Name()
		v.Version = profile.Version.String()
	}
	if !o.LastSeen.IsZero() {
		v.LastSeen = &o.LastSeen
	}
	if !o.DrainUntil.IsZero() && time.Until(o.DrainUntil) < century { // later: no deadline
		v.DrainUntil = &o.DrainUntil
	}
	return v
}

// syncHeartbeats precedes a reply with last_seen and load. Without a leader, the reply has the last known.
func (a *originsAPI) syncHeartbeats(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, syncTimeout)
	defer cancel()
	_ = a.balancer.SyncHeartbeats(ctx) // a read needs no leader
}

func (a *originsAPI) list(r *http.Request, part jsonapi.Page) (object, error) {
	a.syncHeartbeats(r.Context())
	all := a.balancer.Origins()
	views := make([]originView, 0, len(all))
	alive := 0
	for _, o := range all {
		view := a.view(o)
		view.ID = ownID(o.Origin, all)
		views = append(views, view)
		if o.State != lb.Down {
			alive++
		}
	}
	return jsonapi.WithData(a.state.withFreshness(object{"total": len(all), "alive": alive, "origins": jsonapi.Cut(views, part)})), nil
}

func (a *originsAPI) get(r *http.Request, id lb.OriginID) (object, error) {
	a.syncHeartbeats(r.Context())
	o, ok := a.balancer.Origin(id)
	if !ok {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}
	view := a.view(o)
	view.ID = ownID(o.Origin, a.balancer.Origins())
	view.Found = len(foundOn(a.balancer, o))
	view.Freshness = a.state.freshness()
	return jsonapi.WithData(view), nil
}

// MaxWeight is the highest weight of an origin.
const MaxWeight = 10000

// change serves drain, ready and weight.
func (a *originsAPI) change(r *http.Request, id lb.OriginID) (object, error) {
	var err error
	switch r.PathValue("verb") {
	case "drain":
		err = a.drains.start(r, id)
	case "ready":
		err = jsonapi.Decode(r, &struct{}{})
		if err == nil {
			err = a.balancer.Ready(r.Context(), id)
		}
	case "weight":
		err = a.setWeight(r, id)
	default:
		return nil, jsonapi.Refuse(http.StatusNotFound, "no such path: want drain, ready or weight")
	}
	return nil, jsonapi.Wrap(err, "origin %q", r.PathValue("id"))
}

func (a *originsAPI) setWeight(r *http.Request, id lb.OriginID) error {
	var body struct {
		Weight *uint32 `json:"weight"`
	}
	if err := jsonapi.Decode(r, &body); err != nil {
		return err
	}
	if body.Weight == nil || *body.Weight > MaxWeight {
		return jsonapi.BadField("weight", fmt.Sprintf("is not a number from 0 to %d", MaxWeight))
	}
	jsonapi.AuditDetail(r, "weight", *body.Weight)
	return a.balancer.SetWeight(r.Context(), id, *body.Weight)
}

func (a *originsAPI) remove(r *http.Request, id lb.OriginID) (object, error) {
	err := a.balancer.Remove(r.Context(), id)
	return nil, jsonapi.Wrap(err, "origin %q", r.PathValue("id"))
}

// check asks the origin itself, since the state may be a heartbeat or a poll behind.
func (a *originsAPI) check(r *http.Request, id lb.OriginID) (object, error) {
	o, ok := a.balancer.Origin(id)
	if !ok {
		return nil, fmt.Errorf("origin %q: %w", r.PathValue("id"), lb.ErrNotFound)
	}

	probing, cancel := context.WithTimeout(r.Context(), checkTimeout)
	defer cancel()
	err := a.probe(probing, o.Origin)
	listing, _ := a.finder.List(r.Context(), o.Origin) // the probe covers an API that does not answer

	isSameServer := !o.Static && listing.Server == o.Incarnation.Server
	isOtherRun := listing.Service != "" && listing.Service != o.Incarnation.Service
	var problem string
	switch {
	case err != nil:
		problem = "does not answer: " + err.Error()
	case o.State == lb.Down:
		problem = "is still marked down"
	case isSameServer && isOtherRun:
		problem = "has restarted and not registered yet"
	}
	return jsonapi.WithData(object{"problem": problem, "published": shortNames(listing.Streams())}), nil
}
