package admin

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"srsx/lb"
	"srsx/lb/group"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/gate/access"
)

const callAsUpstream = group.Call[group.Nothing, Upstream](group.AsUpstream)

// EdgeDrains keeps the drains of edges, by the name of an edge or of its token; see package locate.
type EdgeDrains interface {
	Of(name string) lb.EdgeDrain
	Start(ctx context.Context, name string, deadline time.Time) error
	End(ctx context.Context, name string) error
	Remove(ctx context.Context, token string) error
}

// Upstream says how an edge with a token reaches a peer.
type Upstream struct {
	Entry     string `json:"entry"`   // of -upstream; empty: the peer takes no edges
	IsGuessed bool   `json:"guessed"` // its host may not be public
	Redirects bool   `json:"redirects"`
}

// EdgeRequest is the body of POST /api/v1/edges.
type EdgeRequest struct {
	Name string `json:"name"` // a name for the new token, such as paris
}

// AddedEdge is the response. Only it has the token.
type AddedEdge struct {
	Name     string   `json:"name"`     // the token's name
	Token    string   `json:"token"`    // the secret, which no later call returns
	Upstream []string `json:"upstream"` // the entries of -upstream for the edge
	Guessed  bool     `json:"guessed"`  // some entries of Upstream have an address that may not be public
}

type edgeDrainRequest struct {
	Deadline string `json:"deadline"` // a duration such as 10m, after which the remaining clients are cut; empty: never
}

type edgeLoads struct {
	Edges []lb.EdgeLoad `json:"edges"` // how full each edge is
}

var edgeName = regexp.MustCompile(`^\w[\w.-]{0,62}$`)

// edgesAPI lists, adds, drains and removes edges.
type edgesAPI struct {
	locator Locator
	drains  EdgeDrains
	keys    *keysAPI
	guard   *guard
	group   *group.Group
}

// OfferUpstream lets a peer tell the others how new edges reach it.
func OfferUpstream(peers *group.Group, own func() Upstream) {
	callAsUpstream.Serve(peers, func(group.Nothing) Upstream { return own() })
}

func (a edgesAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/capacity/edges", do: a.list, id: "getEdgeCapacity", data: edgeLoads{}},
		{route: "GET " + placementRoute + "/edges", do: a.explain, id: "explainEdges", query: "client https:boolean", data: lb.EdgeChoice{}},
		{route: "POST /api/v1/edges", do: a.upToDate(withBody(a.add)), id: "addEdge", body: EdgeRequest{}, data: AddedEdge{}},
		{route: "DELETE /api/v1/edges/{name}", do: a.upToDate(confirmed(a.remove)), id: "removeEdge", query: "strict:boolean"},
		{route: "PUT /api/v1/edges/{name}/drain", do: a.upToDate(withBody(a.drain)), id: "drainEdge", body: edgeDrainRequest{}},
		{route: "DELETE /api/v1/edges/{name}/drain", do: a.upToDate(a.ready), id: "readyEdge"},
	}
}

// upToDate first waits for the changes that other peers have made.
func (a edgesAPI) upToDate(do jsonapi.Action) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		if a.guard.rules.Load().ClosedRegistration {
			return nil, jsonapi.Refuse(http.StatusConflict, "this is an edge with a token; ask a peer of its cluster")
		}

		if shared := a.keys.state.shared; shared != nil {
			err := shared.Barrier(r.Context())
			if err != nil {
				return nil, err
			}
		}

		return do(r)
	}
}

func (a edgesAPI) list(r *http.Request) (object, error) {
	return jsonapi.WithData(edgeLoads{a.loads(r.Context())}), nil
}

// loads also has the stored tokens that no edge uses.
func (a edgesAPI) loads(ctx context.Context) []lb.EdgeLoad {
	loads := a.locator.Loads(ctx)
	for _, token := range a.keys.issuer.EdgeTokens() {
		if !selectsAny(token.Name, loads) {
			loads = append(loads, lb.EdgeLoad{Name: token.Name, State: lb.EdgeAbsent})
		}
	}

	return loads
}

func selects(name string, e lb.EdgeLoad) bool { return strings.HasPrefix(e.Name+"/", name+"/") }

func selectsAny(name string, edges []lb.EdgeLoad) bool {
	return slices.ContainsFunc(edges, func(e lb.EdgeLoad) bool { return selects(name, e) })
}

func (a edgesAPI) isInFile(name string) bool {
	return slices.ContainsFunc(a.guard.rules.Load().EdgeTokens(), func(t access.EdgeToken) bool { return t.Name == name })
}

func (a edgesAPI) add(r *http.Request, request EdgeRequest) (object, error) {
	name := request.Name
	if !edgeName.MatchString(name) {
		return nil, jsonapi.BadField("name", "is not a word of up to 63 letters, digits, dots, - and _")
	}
	if a.isInFile(name) || slices.Contains(a.group.Names(), name) {
		return nil, fmt.Errorf("%w: a peer, or a token in this peer's file, is called %s; choose another name", lb.ErrConflict, name)
	}
	jsonapi.AuditDetail(r, "edge", name)

	token, change, err := a.keys.issuer.AddEdge(r.Context(), name)
	if err != nil {
		return nil, err
	}

	err = a.drains.End(r.Context(), name) // of an earlier edge with this name
	if err != nil {
		jsonapi.Warn(r, "run srsx edge ready "+name+": "+err.Error())
	}
	a.keys.awaitPeers(r, change, "the token works there")

	added := AddedEdge{Name: name, Token: token, Upstream: []string{}}
	a.findUpstream(r, &added)

	return jsonapi.WithData(added), nil
}

// findUpstream asks all peers how an edge reaches them.
func (a edgesAPI) findUpstream(r *http.Request, added *AddedEdge) {
	ctx, cancel := context.WithTimeout(r.Context(), time.Second)
	defer cancel()

	replies, _ := callAsUpstream.Collect(ctx, a.group.All(), group.Nothing{})
	if !slices.ContainsFunc(replies, func(p group.Reply[Upstream]) bool { return p.Answer.Redirects }) {
		jsonapi.Warn(r, "no peer has -redirect, so only the player page and /locate.json send viewers to the edge")
	}

	hasTLS := func(p group.Reply[Upstream]) bool { return strings.HasPrefix(p.Answer.Entry, "tls://") }
	needsTLS := slices.ContainsFunc(replies, hasTLS) // an edge refuses a mix
	for _, p := range replies {
		if p.Answer.Entry != "" && hasTLS(p) == needsTLS && !slices.Contains(added.Upstream, p.Answer.Entry) {
			added.Upstream = append(added.Upstream, p.Answer.Entry)
			added.Guessed = added.Guessed || p.Answer.IsGuessed
		}
	}

	slices.Sort(added.Upstream)
}

func (a edgesAPI) remove(r *http.Request) (object, error) {
	name, _, hasNode := strings.Cut(r.PathValue("name"), "/")
	if hasNode {
		return nil, jsonapi.Refuse(http.StatusBadRequest, "this removes a token with all its edges, so name only the token: "+name)
	}

	if a.isInFile(name) {
		return nil, fmt.Errorf("%w: the token %s is in the configuration file; remove it there at each peer, and reload them. "+
			"If srsx edge add has also made a token with this name, repeat this command afterwards", lb.ErrConflict, name)
	}

	change, err := a.keys.issuer.RemoveEdge(r.Context(), name)
	if err != nil {
		return nil, err
	}

	a.keys.awaitPeers(r, change, "the token stops working there")

	return nil, a.drains.Remove(r.Context(), name)
}

// find returns the name in a request's path, if it selects an edge or a drain.
func (a edgesAPI) find(r *http.Request) (string, error) {
	name := r.PathValue("name")
	if !a.drains.Of(name).IsOn && !a.isInFile(name) && !selectsAny(name, a.loads(r.Context())) {
		return "", fmt.Errorf("edge %q: %w", name, lb.ErrNotFound)
	}

	return name, nil
}

func (a edgesAPI) drain(r *http.Request, request edgeDrainRequest) (object, error) {
	deadline, err := drainRequest{Deadline: request.Deadline}.until()
	if err != nil {
		return nil, err
	}
	jsonapi.AuditDetail(r, "deadline", request.Deadline)

	name, err := a.find(r)
	if err != nil {
		return nil, err
	}

	takesOver := func(e lb.EdgeLoad) bool { return e.State == lb.EdgeUp && e.Host != "" && !selects(name, e) }
	if !slices.ContainsFunc(a.loads(r.Context()), takesOver) {
		jsonapi.Warn(r, "no other edge has room, so the proxies serve its viewers")
	}

	return nil, a.drains.Start(r.Context(), name, deadline)
}

func (a edgesAPI) ready(r *http.Request) (object, error) {
	name, err := a.find(r)
	if err != nil {
		return nil, err
	}

	token, _, hasNode := strings.Cut(name, "/")
	if hasNode && a.drains.Of(token).IsOn {
		return nil, fmt.Errorf("%w: all edges of its token are drained; run srsx edge ready %s", lb.ErrConflict, token)
	}

	return nil, a.drains.End(r.Context(), name)
}
