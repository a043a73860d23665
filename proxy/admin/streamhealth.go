package admin

import (
	"net/http"
	"time"

	"srsx/lb"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
	"srsx/proxy/session/quality"
)

// streamHealthAPI says how the live streams of all peers fare.
type streamHealthAPI struct{ monitor *quality.Monitor }

func (a streamHealthAPI) operations() []operation {
	return []operation{
		{
			route: "GET /api/v1/health/streams", do: withPage(a.list),
			id: "listStreamHealth", query: "trouble:boolean prefix start:integer count:integer", data: client.HealthList{},
		},
		{route: "GET /api/v1/health/streams/{vhost}/{app}/{name}", do: a.inspect, id: "inspectStream", data: client.HealthReport{}},
	}
}

func newMonitor(c Config, others *peers.Group, events *timeline) *quality.Monitor {
	config := quality.Config{
		Node: c.Node, Table: c.Sessions, Log: c.Log, OriginWait: c.OriginWait, DroppedDatagrams: c.DroppedDatagrams, Outcomes: c.Outcomes,
		Placement: func(s lb.Stream) (lb.Placement, bool) {
			p, _, placed := c.Balancer.Lookup(s)
			return p, placed
		},
		Found: func() (found []lb.Stream) {
			for p := range c.Balancer.Placements() {
				if p.Found() {
					found = append(found, p.Stream)
				}
			}
			return found
		},
		OnChange: func(change quality.Change) { events.add(healthEvent(change)) },
		Ask:      others.AskHealth, IsSingle: c.Group.IsSingle(), HasEdges: c.HasEdges,
	}

	return quality.New(config)
}

func healthEvent(c quality.Change) eventView {
	return eventView{
		At: time.Now(), Kind: "stream-health", Stream: c.Stream.String(), Display: c.Stream.Short(), Peer: c.Peer,
		Verdict: c.Verdict, Reason: c.Text,
	}
}

func (a streamHealthAPI) list(r *http.Request, part jsonapi.Page) (object, error) {
	query := r.URL.Query()
	onlyTrouble := query.Has("trouble") && query.Get("trouble") != "false" && query.Get("trouble") != "0"
	list := a.monitor.List(r.Context(), quality.Filter{Prefix: lb.EscapePrefix(query.Get("prefix")), Trouble: onlyTrouble})
	list.Streams = jsonapi.Cut(list.Streams, part)
	return jsonapi.WithData(list), nil
}

func (a streamHealthAPI) inspect(r *http.Request) (object, error) {
	report, err := a.monitor.Inspect(r.Context(), streamOf(r))
	if err != nil {
		return nil, err
	}
	return jsonapi.WithData(report), nil
}
