package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"
)

// Shared is the state that peers share, by Raft or Redis.
type Shared interface {
	// SaveSnapshot writes the state. RestoreSnapshot replaces it on all peers. Learn merges in the
	// missing entries from another cluster's snapshot.
	SaveSnapshot(ctx context.Context, w io.Writer) error
	RestoreSnapshot(ctx context.Context, r io.Reader) error
	Learn(ctx context.Context, r io.Reader) (Learnt, error)

	// Freshness describes this peer's copy of the state. Barrier waits, with a timeout, until the
	// copy has all acknowledged changes.
	Freshness() Freshness
	Barrier(ctx context.Context) error
}

// Learnt is the result of [Shared.Learn].
type Learnt struct {
	Changes   int `json:"changes"`
	Conflicts int `json:"conflicts"` // streams that the snapshot places elsewhere; they do not move
}

// Cluster manages a Raft cluster.
type Cluster interface {
	// Join contacts peers at their gossip addresses.
	Join(ctx context.Context, addrs ...string) error
	// Leave removes this peer permanently, then stops its process.
	Leave(ctx context.Context) error
	// ForceLeave removes another peer permanently.
	ForceLeave(ctx context.Context, name string) error

	// Servers lists the Raft members. RemoveServer and TransferLeadership take a name or an id.
	// With an empty name, TransferLeadership picks the best voter.
	Servers() []RaftServer
	RemoveServer(ctx context.Context, name string) error
	TransferLeadership(ctx context.Context, name string) error

	// The keyring methods act on every reachable peer.
	Keys(ctx context.Context) ([]KeyStatus, error)
	InstallKey(ctx context.Context, key string) error
	UseKey(ctx context.Context, fingerprint string) error
	RemoveKey(ctx context.Context, fingerprint string) error
}

// RaftServer is one member of Raft.
type RaftServer struct {
	Name   string `json:"name"` // empty: not known to gossip
	ID     string `json:"id"`
	Addr   string `json:"addr"`
	Voter  bool   `json:"voter"`
	Leader bool   `json:"leader"`
}

// KeyStatus counts the peers that have a cluster key.
type KeyStatus struct {
	Fingerprint string `json:"fingerprint"`
	Primary     int    `json:"primary"` // peers that use it
	Peers       int    `json:"peers"`   // peers that accept it
	Total       int    `json:"total"`   // peers asked
}

// Freshness describes how current a peer's copy of the state is.
type Freshness struct {
	Applied     uint64        `json:"applied"`         // index of the log
	LastContact time.Duration `json:"last_contact_ms"` // with the leader, in ms as JSON; 0 on the leader
	Stale       bool          `json:"stale"`           // no leader is reachable, so the copy may be behind
}

// MarshalJSON writes LastContact in milliseconds.
func (f Freshness) MarshalJSON() ([]byte, error) {
	return json.Marshal(map[string]any{"applied": f.Applied, "last_contact_ms": f.LastContact.Milliseconds(), "stale": f.Stale})
}

func (s *Server) clusterRoutes() {
	guarded := s.guardedCluster
	s.mux.Handle("POST /api/v1/cluster/join", guarded(s.join))
	s.mux.Handle("POST /api/v1/cluster/leave", guarded(s.leave))
	s.mux.Handle("POST /api/v1/cluster/force-leave", guarded(s.forceLeave))
	s.mux.Handle("GET /api/v1/raft/peers", guarded(s.raftPeers))
	s.mux.Handle("DELETE /api/v1/raft/peers/{name}", guarded(s.removePeer))
	s.mux.Handle("POST /api/v1/raft/transfer-leader", guarded(s.transferLeader))
	s.mux.Handle("GET "+snapshotPath, s.guard(s.saveSnapshot))
	s.mux.Handle("PUT "+snapshotPath, s.guard(s.restoreSnapshot))
	s.mux.Handle("POST "+snapshotPath, s.guard(s.learn))
	s.mux.Handle("GET /api/v1/keyring", guarded(s.keys))
	s.mux.Handle("POST /api/v1/keyring", guarded(s.installKey))
	s.mux.Handle("PUT /api/v1/keyring/{fingerprint}", guarded(s.useKey))
	s.mux.Handle("DELETE /api/v1/keyring/{fingerprint}", guarded(s.removeKey))
}

var (
	errAlone     = &apiError{http.StatusConflict, "this peer is alone: it was started without a cluster"}
	errNoCluster = &apiError{http.StatusConflict, "this peer shares Redis with others, and there is no cluster to manage"}
)

func (s *Server) guardedCluster(do action) http.Handler {
	return s.guarded(func(r *http.Request) (map[string]any, error) {
		switch {
		case s.config.Shared == nil:
			return nil, errAlone
		case s.config.Cluster == nil:
			return nil, errNoCluster
		}
		return do(r)
	})
}

// freshness returns nil for a single peer, whose state is always current.
func (s *Server) freshness() *Freshness {
	if s.config.Shared == nil {
		return nil
	}
	f := s.config.Shared.Freshness()
	return &f
}

func (s *Server) withFreshness(body map[string]any) map[string]any {
	if f := s.freshness(); f != nil {
		body["freshness"] = f
	}
	return body
}

// orConsistent runs a read barrier before do if the request has ?consistent.
func (s *Server) orConsistent(do action) action {
	return func(r *http.Request) (map[string]any, error) {
		if s.config.Shared != nil && r.URL.Query().Has("consistent") {
			if err := s.config.Shared.Barrier(r.Context()); err != nil {
				return nil, err
			}
		}
		return do(r)
	}
}

func (s *Server) join(r *http.Request) (map[string]any, error) {
	var body struct {
		Addrs []string `json:"addrs"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if len(body.Addrs) == 0 {
		return nil, badField("addrs", "is missing")
	}
	detail(r, "addrs", body.Addrs)
	return nil, s.config.Cluster.Join(r.Context(), body.Addrs...)
}

func (s *Server) leave(r *http.Request) (map[string]any, error) {
	return nil, s.config.Cluster.Leave(r.Context())
}

func (s *Server) forceLeave(r *http.Request) (map[string]any, error) {
	name, err := nodeField(r)
	if err == nil && name == "" {
		err = badField("node", "is missing")
	}
	if err != nil {
		return nil, err
	}
	return nil, s.config.Cluster.ForceLeave(r.Context(), name)
}

func nodeField(r *http.Request) (string, error) {
	var body struct {
		Node string `json:"node"`
	}
	err := decode(r, &body)
	detail(r, "node", body.Node)
	return body.Node, err
}

func (s *Server) raftPeers(*http.Request) (map[string]any, error) {
	return data(s.withFreshness(map[string]any{"peers": s.config.Cluster.Servers()})), nil
}

func (s *Server) removePeer(r *http.Request) (map[string]any, error) {
	return nil, s.config.Cluster.RemoveServer(r.Context(), r.PathValue("name"))
}

func (s *Server) transferLeader(r *http.Request) (map[string]any, error) {
	name, err := nodeField(r)
	if err != nil {
		return nil, err
	}
	return nil, s.config.Cluster.TransferLeadership(r.Context(), name)
}

// snapshotTimeout allows for a slow link.
const snapshotTimeout = 10 * time.Minute

func (s *Server) saveSnapshot(w http.ResponseWriter, r *http.Request) {
	if s.config.Shared == nil {
		reply(w, nil, errAlone)
		return
	}
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(snapshotTimeout))
	w.Header().Set("Content-Type", snapshotType)
	if err := s.config.Shared.SaveSnapshot(r.Context(), w); err != nil {
		s.config.Log.WarnContext(r.Context(), "snapshot download failed", "client", r.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler) // the client must see that the file is truncated
	}
}

const snapshotType = "application/octet-stream"

func (s *Server) restoreSnapshot(w http.ResponseWriter, r *http.Request) {
	if s.config.Shared == nil {
		reply(w, nil, errAlone)
		return
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(snapshotTimeout))
	err := s.config.Shared.RestoreSnapshot(r.Context(), r.Body)
	s.config.Log.WarnContext(r.Context(), "state restored by API", "client", r.RemoteAddr, "err", err)
	reply(w, nil, err)
}

func (s *Server) learn(w http.ResponseWriter, r *http.Request) {
	if s.config.Shared == nil {
		reply(w, nil, errAlone)
		return
	}
	_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(snapshotTimeout))
	learnt, err := s.config.Shared.Learn(r.Context(), r.Body)
	reply(w, data(learnt), err)
}

func (s *Server) keys(r *http.Request) (map[string]any, error) {
	keys, err := s.config.Cluster.Keys(r.Context())
	if err != nil {
		return nil, err
	}
	return data(map[string]any{"keys": keys}), nil
}

func (s *Server) installKey(r *http.Request) (map[string]any, error) {
	var body struct {
		Key string `json:"key"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	return nil, s.config.Cluster.InstallKey(r.Context(), body.Key)
}

func (s *Server) useKey(r *http.Request) (map[string]any, error) {
	return nil, s.config.Cluster.UseKey(r.Context(), r.PathValue("fingerprint"))
}

func (s *Server) removeKey(r *http.Request) (map[string]any, error) {
	return nil, s.config.Cluster.RemoveKey(r.Context(), r.PathValue("fingerprint"))
}
