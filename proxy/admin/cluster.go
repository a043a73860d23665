package admin

import (
	"errors"
	"net/http"
	"slices"
	"sync"

	"srsx/lb"
	"srsx/proxy"
	"srsx/proxy/admin/client"
	"srsx/proxy/admin/jsonapi"
	"srsx/proxy/admin/peers"
)

var (
	errAlone = jsonapi.Refuse(http.StatusConflict, "this peer is alone: it was started without a cluster; "+
		"restart it with -bootstrap-expect 1 to found one, or with -retry-join ADDR to join one")
	errNoCluster = jsonapi.Refuse(http.StatusConflict, "this peer shares Redis with others, and there is no cluster to manage")
)

// clusterAPI lists the peers, and manages a Raft cluster.
type clusterAPI struct {
	cluster  Cluster // nil: no Raft cluster
	state    sharedState
	members  func() []client.Member
	peers    *peers.Group
	leader   func() string
	decisive func() error
}

func newClusterAPI(c Config, state sharedState, asked *peers.Group) *clusterAPI {
	return &clusterAPI{
		cluster:  c.Cluster,
		state:    state,
		members:  c.Members,
		peers:    asked,
		leader:   c.Leader,
		decisive: c.Sessions.Decisive,
	}
}

func (a *clusterAPI) operations() []operation {
	return []operation{
		{route: "GET /api/v1/members", do: a.listMembers, id: "listMembers", data: memberList{}},
		{route: "GET /api/v1/status/leader", do: a.getLeader, id: "getLeader", data: leaderStatus{}},
		{route: "POST /api/v1/cluster/join", do: a.needsRaft(withBody(a.join)), id: "joinCluster", body: joinRequest{}},
		{route: "POST /api/v1/cluster/leave", do: a.needsRaft(a.leave), id: "leaveCluster", body: none{}},
		{route: "POST /api/v1/cluster/force-leave", do: a.forceLeave, id: "forceLeave", body: nodeRequest{}},
		{route: "GET /api/v1/raft/peers", do: a.needsRaft(a.raftPeers), id: "listRaftPeers", data: raftPeerList{}},
		{route: "DELETE /api/v1/raft/peers/{name}", do: a.needsRaft(a.removePeer), id: "removeRaftPeer"},
		{route: "POST /api/v1/raft/transfer-leader", do: a.needsRaft(a.transferLeader), id: "transferLeader", body: nodeRequest{}},
		{route: "GET /api/v1/keyring", do: a.needsRaft(a.keys), id: "listClusterKeys", data: clusterKeyList{}},
		{route: "POST /api/v1/keyring", do: a.needsRaft(withBody(a.installKey)), id: "installClusterKey", body: clusterKeyRequest{}},
		{route: "PUT /api/v1/keyring/{fingerprint}", do: a.needsRaft(a.useKey), id: "useClusterKey", body: none{}},
		{route: "DELETE /api/v1/keyring/{fingerprint}", do: a.needsRaft(a.removeKey), id: "removeClusterKey"},
	}
}

// needsRaft refuses a call on a peer without a Raft cluster.
func (a *clusterAPI) needsRaft(do jsonapi.Action) jsonapi.Action {
	return func(r *http.Request) (object, error) {
		switch {
		case a.state.shared == nil:
			return nil, errAlone
		case a.cluster == nil:
			return nil, errNoCluster
		}
		return do(r)
	}
}

func (a *clusterAPI) join(r *http.Request, body joinRequest) (object, error) {
	if len(body.Addrs) == 0 {
		return nil, jsonapi.BadField("addrs", "is missing")
	}
	jsonapi.AuditDetail(r, "addrs", body.Addrs)
	return nil, a.cluster.Join(r.Context(), body.Addrs...)
}

func (a *clusterAPI) leave(r *http.Request) (object, error) {
	return nil, a.cluster.Leave(r.Context())
}

func (a *clusterAPI) forceLeave(r *http.Request) (object, error) {
	if a.state.shared == nil {
		return nil, errAlone
	}

	name, err := nodeField(r)
	if err == nil && name == "" {
		err = jsonapi.BadField("node", "is missing")
	}
	if err != nil {
		return nil, err
	}
	return nil, a.state.shared.ForceLeave(r.Context(), name)
}

func nodeField(r *http.Request) (string, error) {
	var body nodeRequest
	err := jsonapi.Decode(r, &body)
	jsonapi.AuditDetail(r, "node", body.Node)
	return body.Node, err
}

func (a *clusterAPI) raftPeers(*http.Request) (object, error) {
	return jsonapi.WithData(a.state.withFreshness(object{"peers": a.cluster.Servers()})), nil
}

func (a *clusterAPI) removePeer(r *http.Request) (object, error) {
	return nil, a.cluster.RemoveServer(r.Context(), r.PathValue("name"))
}

func (a *clusterAPI) transferLeader(r *http.Request) (object, error) {
	name, err := nodeField(r)
	if err != nil {
		return nil, err
	}
	return nil, a.cluster.TransferLeadership(r.Context(), name)
}

func (a *clusterAPI) keys(r *http.Request) (object, error) {
	keys, err := a.cluster.Keys(r.Context())
	return jsonapi.WithData(object{"keys": keys}), err
}

func (a *clusterAPI) installKey(r *http.Request, body clusterKeyRequest) (object, error) {
	return nil, a.cluster.InstallKey(r.Context(), body.Key)
}

func (a *clusterAPI) useKey(r *http.Request) (object, error) {
	return nil, a.cluster.UseKey(r.Context(), r.PathValue("fingerprint"))
}

func (a *clusterAPI) removeKey(r *http.Request) (object, error) {
	return nil, a.cluster.RemoveKey(r.Context(), r.PathValue("fingerprint"))
}

func (a *clusterAPI) listMembers(r *http.Request) (object, error) {
	var members []client.Member
	var asking sync.WaitGroup
	asking.Go(func() { members = slices.Clip(a.members()) })
	edges := a.peers.Edges(r.Context())
	asking.Wait()

	for _, e := range edges {
		members = append(members, client.Member{
			Name: e.Name, Addr: e.Addr, State: string(e.State), Role: "outside", Serves: string(proxy.RoleEdge),
			Version: e.Version, Streams: e.Streams, Sessions: e.Sessions,
		})
	}

	return jsonapi.WithData(object{"members": members}), nil
}

// getLeader also reports why no stream can be placed, if so.
func (a *clusterAPI) getLeader(*http.Request) (object, error) {
	body := object{"leader": a.leader()}
	if err := a.decisive(); err != nil {
		body["undecided"], body["do"] = causeOf(err)
		if errors.Is(err, lb.ErrAlone) {
			body["alone"] = true
		}
	}
	return jsonapi.WithData(body), nil
}
