package agent

import (
	"context"
	"io"

	"srsx/cmd/srsx/agent/backup"
	"srsx/fsm"
	"srsx/lb/local"
	"srsx/proxy/admin"
	"srsx/proxy/admin/peers"
)

func (a *agent) newBackups() backup.Service {
	service := backup.Service{
		Schema: Schema(), Store: a.store, Configs: a.configs, View: a.policy.View,
		Peers: func() *peers.Group { return a.admin.Peers() },
	}

	service.Alone, _ = a.balancer.(*local.Balancer)
	if a.group != nil {
		service.Group = backupGroup{stateAPI{a.group}}
	}

	return service
}

// backupGroup implements [backup.Group].
type backupGroup struct{ stateAPI }

func (g backupGroup) WriteSnapshot(w io.Writer) error { return g.writeSnapshot(w) }

func (g backupGroup) RestoreSnapshot(ctx context.Context, r io.Reader) error {
	return apiError(g.stateAPI.RestoreSnapshot(ctx, r))
}

func (g backupGroup) Merge(ctx context.Context, other *fsm.State) (admin.Learnt, error) {
	return Merge(ctx, g, other)
}
