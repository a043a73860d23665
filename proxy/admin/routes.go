package admin

import (
	"math"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus/promhttp"

	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/gate/streamkey"
	"srsx/proxy/origin/registration"
)

// operation is a route with its handler, and with its entry in the OpenAPI file. Its row in docs/reference/api.md gives
// that entry the access and the description.
type operation struct {
	route  string // a pattern of [http.ServeMux]
	do     jsonapi.Action
	serve  http.HandlerFunc // in place of do, for a handler that writes its own response
	public bool             // the guard asks for no token

	verb  string // for {verb} in the route; all verbs of a route share the first one's handler
	id    string // the method's name in generated clients; never change it
	query string // the parameters, such as "prefix count:integer recent:boolean"; the default type is string
	body  any    // a value of the request's type, or a media
	data  any    // a value of the type of the response's "data", or a media
	top   any    // a struct with the response's further fields
}

// media is the type of a body that is not described by a Go type.
type media string

// withBody calls do with the JSON body of a request, or refuses one that [jsonapi.Decode] cannot read.
func withBody[T any](do func(*http.Request, T) (object, error)) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		var body T
		err := jsonapi.Decode(r, &body)
		if err != nil {
			return nil, err
		}

		return do(r, body)
	}
}

// withPage calls do with the part of a list that a request selects. The default is the whole list.
func withPage(do func(*http.Request, jsonapi.Page) (object, error)) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		part, err := jsonapi.PageOf(r, math.MaxInt32)
		if err != nil {
			return nil, err
		}

		return do(r, part)
	}
}

// mount gives each route to its handler. It panics if a route is declared twice.
func (s *Server) mount(operations []operation) {
	previous := ""
	for _, o := range operations {
		isFurtherVerb := o.verb != "" && o.route == previous
		if !isFurtherVerb {
			s.mux.Handle(o.route, o.handler(s.guard))
		}

		previous = o.route
	}
}

func (o operation) handler(g *guard) http.Handler {
	serve := o.serve
	if serve == nil {
		serve = o.do.ServeHTTP
	}

	if o.public {
		return serve
	}

	return g.handler(serve)
}

// operations connects the parts of the API, and returns the operations that each declares.
func (s *Server) operations() []operation {
	c := s.config
	state := sharedState{c.Shared, c.Backups, c.Log}
	configs := configAPI{c.Configuration}
	channels := channelsAPI{c.Channels, state, c.Configuration, c.SiteAt}
	hooks := &hooksAPI{
		senders: registration.NewSenders(s.register.registrar, s.finder),
		finder:  s.finder, names: s.names, guard: s.guard, log: c.Log, rates: newRates(),
	}
	drains := &drainsAPI{c.Balancer, s.peers, s.names, s.views, s.finder, c.Kinds.Of}
	origins := &originsAPI{c.Balancer, state, s.names, drains, s.finder, c.Kinds.Of, c.Probe}
	placements := &placementsAPI{c.Balancer, state, s.peers, s.names, s.views, c.Sessions, s.limits.Load}
	capacity := &capacityAPI{c.Balancer, s.names}
	sessions := &sessionsAPI{s.peers, s.names, c.Pulls}
	streamHealth := streamHealthAPI{s.monitor}
	keys := &keysAPI{streamkey.NewIssuer(c.Store), c.SiteAt, c.ClientRules, state, s.peers, c.Balancer}
	edges := edgesAPI{locator: c.Locator, drains: c.EdgeDrains, keys: keys, guard: s.guard, group: c.Group}
	cluster := newClusterAPI(c, state, s.peers)
	doctor := &doctorAPI{s.diagnose, c.Balancer, c.Sessions, s.peers, s.names, s.register.heartbeatBlock, c.Channels, c.ClientRules}
	debugCalls := map[string]jsonapi.Action{"members.json": cluster.listMembers, "origins.json": withPage(origins.list), "doctor.json": doctor.examine}
	debug := &debugAPI{c.Balancer, state, c.Gatherer, debugCalls, c.DebugFiles, c.HideSecrets}

	return slices.Concat(
		s.ownOperations(), s.health.operations(), doctor.operations(), debug.operations(), s.events.operations(c.ClientRules),
		s.register.operations(), hooks.operations(), origins.operations(), drains.operations(), capacity.operations(),
		placements.operations(), streamHealth.operations(), sessions.operations(),
		keys.operations(), edges.operations(), channels.operations(), configs.operations(), cluster.operations(), state.operations(),
	)
}

// ownOperations returns those that need no part of their own.
func (s *Server) ownOperations() []operation {
	metrics := promhttp.HandlerFor(s.config.Gatherer, promhttp.HandlerOpts{})

	return []operation{
		{route: "GET /metrics", serve: metrics.ServeHTTP, public: true, id: "getMetrics", data: media("text/plain")},
		{
			route: "GET /api/v1/versions", serve: s.Versions().ServeHTTP, public: true,
			id: "getVersions", data: versions{}, top: serverIdentity{},
		},
		{
			route: "POST /api/v1/versions", serve: s.Versions().ServeHTTP, public: true,
			id: "postVersions", data: versions{}, top: serverIdentity{},
		},
		{route: "GET /api/v1/openapi.json", serve: serveOpenAPI, public: true, id: "getOpenAPI", data: media("application/json")},
		{route: "GET /api/v1/access", do: s.guard.checkAccess, id: "getAccess", data: permission{}},
		{route: "POST /api/v1/sign", do: s.config.Sign.serve, id: "signStream", body: SignRequest{}, data: Signed{}},
	}
}
