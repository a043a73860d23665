package admin

import (
	"net/http"
	"time"
)

var (
	errAlone = refuse(http.StatusConflict, "this peer is alone: it was started without a cluster; "+
		"restart it with -bootstrap-expect 1 to found one, or with -retry-join ADDR to join one")
	errNoCluster = refuse(http.StatusConflict, "this peer shares Redis with others, and there is no cluster to manage")
)

func (s *Server) guardedCluster(do action) http.Handler {
	return s.guarded(func(r *http.Request) (object, error) {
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

func (s *Server) withFreshness(body object) object {
	if f := s.freshness(); f != nil {
		body["freshness"] = f
	}
	return body
}

// orConsistent runs a read barrier before do if the request has ?consistent.
func (s *Server) orConsistent(do action) action {
	return func(r *http.Request) (object, error) {
		if s.config.Shared != nil && r.URL.Query().Has("consistent") {
			if err := s.config.Shared.Barrier(r.Context()); err != nil {
				return nil, err
			}
		}
		return do(r)
	}
}

func (s *Server) join(r *http.Request) (object, error) {
	var body struct {
		Addrs []string `json:"addrs"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	if len(body.Addrs) == 0 {
		return nil, badField("addrs", "is missing")
	}
	auditDetail(r, "addrs", body.Addrs)
	return nil, s.config.Cluster.Join(r.Context(), body.Addrs...)
}

func (s *Server) leave(r *http.Request) (object, error) {
	return nil, s.config.Cluster.Leave(r.Context())
}

func (s *Server) forceLeave(r *http.Request) (object, error) {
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
	auditDetail(r, "node", body.Node)
	return body.Node, err
}

func (s *Server) raftPeers(*http.Request) (object, error) {
	return withData(s.withFreshness(object{"peers": s.config.Cluster.Servers()})), nil
}

func (s *Server) removePeer(r *http.Request) (object, error) {
	return nil, s.config.Cluster.RemoveServer(r.Context(), r.PathValue("name"))
}

func (s *Server) transferLeader(r *http.Request) (object, error) {
	name, err := nodeField(r)
	if err != nil {
		return nil, err
	}
	return nil, s.config.Cluster.TransferLeadership(r.Context(), name)
}

// guardSnapshot is guard for the transfer of a snapshot, which may take long.
func (s *Server) guardSnapshot(handle http.HandlerFunc) http.Handler {
	return s.guard(func(w http.ResponseWriter, r *http.Request) {
		if s.config.Shared == nil {
			reply(w, nil, errAlone)
			return
		}
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(snapshotTimeout))
		handle(w, r)
	})
}

func (s *Server) saveSnapshot(w http.ResponseWriter, r *http.Request) {
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(snapshotTimeout))
	w.Header().Set("Content-Type", snapshotType)
	if err := s.config.Shared.SaveSnapshot(r.Context(), w); err != nil {
		s.config.Log.WarnContext(r.Context(), "snapshot download failed", "client", r.RemoteAddr, "err", err)
		panic(http.ErrAbortHandler) // the client must see that the file is truncated
	}
}

func (s *Server) restoreSnapshot(w http.ResponseWriter, r *http.Request) {
	err := s.config.Shared.RestoreSnapshot(r.Context(), r.Body)
	s.config.Log.WarnContext(r.Context(), "state restored by API", "client", r.RemoteAddr, "err", err)
	reply(w, nil, err)
}

func (s *Server) learn(w http.ResponseWriter, r *http.Request) {
	learnt, err := s.config.Shared.Learn(r.Context(), r.Body)
	reply(w, withData(learnt), err)
}

func (s *Server) keys(r *http.Request) (object, error) {
	keys, err := s.config.Cluster.Keys(r.Context())
	return withData(object{"keys": keys}), err
}

func (s *Server) installKey(r *http.Request) (object, error) {
	var body struct {
		Key string `json:"key"`
	}
	if err := decode(r, &body); err != nil {
		return nil, err
	}
	return nil, s.config.Cluster.InstallKey(r.Context(), body.Key)
}

func (s *Server) useKey(r *http.Request) (object, error) {
	return nil, s.config.Cluster.UseKey(r.Context(), r.PathValue("fingerprint"))
}

func (s *Server) removeKey(r *http.Request) (object, error) {
	return nil, s.config.Cluster.RemoveKey(r.Context(), r.PathValue("fingerprint"))
}

func (s *Server) members(*http.Request) (object, error) {
	return withData(object{"members": s.config.Members()}), nil
}

// leader also reports why no stream can be placed, if so.
func (s *Server) leader(*http.Request) (object, error) {
	body := object{"leader": s.config.Leader()}
	if err := s.config.Sessions.Decisive(); err != nil {
		body["undecided"], body["do"] = causeOf(err)
	}
	return withData(body), nil
}
