package backend

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/membership/quorum"
	"srsx/cluster/node"
	clusterpeer "srsx/cluster/peer"
	"srsx/cluster/redislog"
	"srsx/cluster/transport/keyring"
	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy/admin"
	"srsx/proxy/admin/client"
)

// ErrStopped is the cause with which a peer that stops cancels its tasks. It is no failure, and the
// caller of an interrupted request may try another peer.
var ErrStopped = errors.New("stopped")

// apiError wraps an error of a peer group in the lb error that selects the HTTP status.
func apiError(err error) error {
	switch {
	case errors.Is(err, node.ErrUnknownMember), errors.Is(err, gossip.ErrUnknownMember), errors.Is(err, keyring.ErrUnknownKey),
		errors.Is(err, redislog.ErrUnknownPeer):
		return fmt.Errorf("%w: %w", lb.ErrNotFound, err)
	case errors.Is(err, node.ErrNoLeader), errors.Is(err, node.ErrUnknownOutcome), errors.Is(err, node.ErrFenced),
		errors.Is(err, node.ErrNotLeader), errors.Is(err, node.ErrClosed), errors.Is(err, redislog.ErrUnreachable),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, ErrStopped):
		return fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	case errors.Is(err, node.ErrNotFresh), errors.Is(err, keyring.ErrPrimaryKey), errors.Is(err, clusterpeer.ErrKeysDiffer),
		errors.Is(err, clusterpeer.ErrSelf), errors.Is(err, clusterpeer.ErrNotMember), errors.Is(err, clusterpeer.ErrLeaving),
		errors.As(err, new(*quorum.NeededError)), errors.Is(err, redislog.ErrPeerRuns):
		return fmt.Errorf("%w: %w", lb.ErrConflict, err)
	default:
		return err
	}
}

// API is a fleet for the system API and for backups. Its errors wrap those of package lb.
type API struct{ Fleet }

// Barrier returns when this peer has all that was committed before the call.
func (s API) Barrier(ctx context.Context) error { return apiError(s.Fleet.Barrier(ctx)) }

// ForceLeave removes a peer that is lost for good.
func (s API) ForceLeave(ctx context.Context, name string) error {
	return apiError(s.Fleet.ForceLeave(ctx, name))
}

// RestoreSnapshot replaces the state of all peers.
func (s API) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	return apiError(s.Fleet.RestoreSnapshot(ctx, r))
}

// Merge calls [Merge] with the fleet's log.
func (s API) Merge(ctx context.Context, other *fsm.State) (client.Learnt, error) {
	return Merge(ctx, s, other)
}

// ClusterAPI returns the cluster for the system API. leave takes this peer out of it.
func (g *Raft) ClusterAPI(leave func(context.Context) error) admin.Cluster {
	return clusterAPI{g.Peer, leave}
}

// clusterAPI implements admin.Cluster.
type clusterAPI struct {
	peer  *clusterpeer.Peer
	leave func(context.Context) error
}

func (s clusterAPI) Join(ctx context.Context, addrs ...string) error {
	return apiError(s.peer.Join(ctx, addrs...))
}

func (s clusterAPI) Leave(ctx context.Context) error { return apiError(s.leave(ctx)) }

func (s clusterAPI) Servers() []client.RaftServer {
	leader := s.peer.Status().Leader
	var views []client.RaftServer
	for _, server := range s.peer.Servers() {
		views = append(views, client.RaftServer{
			Name: s.peer.NameOf(server.ID), ID: server.ID, Addr: server.Addr, Voter: server.Voter, Leader: server.ID == leader,
		})
	}

	return views
}

func (s clusterAPI) RemoveServer(ctx context.Context, name string) error {
	return apiError(s.peer.Remove(ctx, name))
}

func (s clusterAPI) TransferLeadership(ctx context.Context, name string) error {
	return apiError(s.peer.TransferLeadership(ctx, name))
}

func (s clusterAPI) Keys(ctx context.Context) ([]client.KeyStatus, error) {
	rings, err := s.peer.Keys(ctx)
	if err != nil && len(rings) == 0 {
		return nil, apiError(err)
	}

	return countKeys(rings), nil
}

// countKeys sums up the peers' rings. The key that most of them use comes first.
func countKeys(rings map[string][]keyring.Fingerprint) []client.KeyStatus {
	byKey := make(map[keyring.Fingerprint]*client.KeyStatus)
	for _, ring := range rings {
		for i, name := range ring {
			if byKey[name] == nil {
				byKey[name] = &client.KeyStatus{Fingerprint: string(name), Total: len(rings)}
			}
			byKey[name].Peers++
			if i == 0 {
				byKey[name].Primary++
			}
		}
	}

	keys := make([]client.KeyStatus, 0, len(byKey))
	for _, status := range byKey {
		keys = append(keys, *status)
	}

	slices.SortFunc(keys, func(a, b client.KeyStatus) int { return b.Primary - a.Primary })

	return keys
}

func (s clusterAPI) InstallKey(ctx context.Context, key string) error {
	return apiError(s.peer.InstallKey(ctx, key))
}

func (s clusterAPI) UseKey(ctx context.Context, fingerprint string) error {
	return apiError(s.peer.UseKey(ctx, keyring.Fingerprint(fingerprint)))
}

func (s clusterAPI) RemoveKey(ctx context.Context, fingerprint string) error {
	return apiError(s.peer.RemoveKey(ctx, keyring.Fingerprint(fingerprint)))
}
