package agent

import (
	"context"
	"errors"
	"fmt"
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
)

// apiError wraps an error of a peer group in the lb error that selects the HTTP status.
func apiError(err error) error {
	switch {
	case errors.Is(err, node.ErrUnknownMember), errors.Is(err, gossip.ErrUnknownMember), errors.Is(err, keyring.ErrUnknownKey),
		errors.Is(err, redislog.ErrUnknownPeer):
		return fmt.Errorf("%w: %w", lb.ErrNotFound, err)
	case errors.Is(err, node.ErrNoLeader), errors.Is(err, node.ErrUnknownOutcome), errors.Is(err, node.ErrFenced),
		errors.Is(err, node.ErrNotLeader), errors.Is(err, node.ErrClosed), errors.Is(err, redislog.ErrUnreachable),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, errStopped):
		return fmt.Errorf("%w: %w", lb.ErrUndecided, err)
	case errors.Is(err, node.ErrNotFresh), errors.Is(err, keyring.ErrPrimaryKey), errors.Is(err, clusterpeer.ErrKeysDiffer),
		errors.Is(err, clusterpeer.ErrSelf), errors.Is(err, clusterpeer.ErrNotMember), errors.Is(err, clusterpeer.ErrLeaving),
		errors.As(err, new(*quorum.NeededError)), errors.Is(err, redislog.ErrPeerRuns):
		return fmt.Errorf("%w: %w", lb.ErrConflict, err)
	default:
		return err
	}
}

// stateAPI implements admin.Shared for a peer group.
type stateAPI struct{ peerGroup }

func (s stateAPI) Barrier(ctx context.Context) error { return apiError(s.peerGroup.Barrier(ctx)) }

func (s stateAPI) ForceLeave(ctx context.Context, name string) error {
	return apiError(s.peerGroup.ForceLeave(ctx, name))
}

// SharedLog is a log of commands, in Raft or Redis, with the state that it produces.
type SharedLog interface {
	View(read func(*fsm.State))
	Propose(ctx context.Context, commands ...fsm.Command) ([]fsm.Result, error)
}

// Merge adds the origins, placements and items of other that the log's state lacks.
func Merge(ctx context.Context, log SharedLog, other *fsm.State) (merged admin.Learnt, err error) {
	var commands []fsm.Command
	log.View(func(s *fsm.State) { commands, merged.Conflicts = s.ImportCommands(other) })

	schema := Schema()
	commands = slices.DeleteFunc(commands, func(c fsm.Command) bool {
		item, isItem := c.(fsm.MergeItem)
		return isItem && schema.IsLocal(item.Table)
	})
	const batchSize = 1000
	for batch := range slices.Chunk(commands, batchSize) {
		if _, err := log.Propose(ctx, batch...); err != nil {
			return merged, fmt.Errorf("%w: %w", lb.ErrUndecided, err)
		}
		merged.Changes += len(batch)
	}
	return merged, nil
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

func (s clusterAPI) Servers() []admin.RaftServer {
	leader := s.peer.Status().Leader
	var views []admin.RaftServer
	for _, server := range s.peer.Servers() {
		views = append(views, admin.RaftServer{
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

func (s clusterAPI) Keys(ctx context.Context) ([]admin.KeyStatus, error) {
	rings, err := s.peer.Keys(ctx)
	if err != nil && len(rings) == 0 {
		return nil, apiError(err)
	}
	byKey := make(map[keyring.Fingerprint]*admin.KeyStatus)
	for _, ring := range rings {
		for i, name := range ring {
			if byKey[name] == nil {
				byKey[name] = &admin.KeyStatus{Fingerprint: string(name), Total: len(rings)}
			}
			byKey[name].Peers++
			if i == 0 {
				byKey[name].Primary++
			}
		}
	}
	keys := make([]admin.KeyStatus, 0, len(byKey))
	for _, status := range byKey {
		keys = append(keys, *status)
	}
	slices.SortFunc(keys, func(a, b admin.KeyStatus) int { return b.Primary - a.Primary })
	return keys, nil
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
