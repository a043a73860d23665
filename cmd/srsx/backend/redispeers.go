package backend

import (
	"context"
	"slices"
	"sync"
	"time"

	"srsx/cluster/membership/gossip"
	"srsx/cluster/redislog"
	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy/admin/doctor"
)

// redisPeerTable has a row for each peer on the Redis side of a migration, by name. Those peers get the
// cluster's changes only while srsx migrate runs, so the cluster must name them. The table's name is stored.
const redisPeerTable = "redis-peer"

func redisPeerTables() []lb.Table {
	expiry := func(row lb.Item) (time.Time, []lb.Item) { return row.Written().Add(redislog.RosterTTL), nil }

	return []lb.Table{{Name: redisPeerTable, Expiry: expiry}}
}

// AddRedisPeers adds the members of a log to a copy of its state. A state without items gets none, because
// those members have no key or rule that a change could revoke.
func AddRedisPeers(ctx context.Context, log *redislog.Log, state *fsm.State) error {
	if state.Tables().Len() == 0 {
		return nil
	}

	members, removed, err := log.Roster(ctx)
	if err != nil {
		return err
	}

	tables := state.Tables().Copy()
	for name, at := range members {
		tables.Merge(lb.Item{Table: redisPeerTable, Key: name, Value: "member", Revision: uint64(at.UnixMilli())})
	}

	for name, at := range removed {
		tables.Merge(lb.Item{Table: redisPeerTable, Key: name, Revision: uint64(at.UnixMilli())})
	}

	state.SetTables(tables)

	return nil
}

// redisPeers returns the peers of a migration that are no members of this cluster.
func (g *Raft) redisPeers() (names []string) {
	known := sync.OnceValue(g.Known)
	for row := range g.store.Tables().Scan(redisPeerTable, "") {
		isMember := slices.ContainsFunc(known(), func(m gossip.Member) bool { return m.Name == row.Key && m.State != gossip.Left })
		if !isMember {
			names = append(names, row.Key)
		}
	}

	return names
}

// ForceLeave also removes a peer on the Redis side of a migration.
func (g *Raft) ForceLeave(ctx context.Context, name string) error {
	if !slices.Contains(g.redisPeers(), name) {
		if err := g.Peer.ForceLeave(ctx, name); err != nil {
			return err
		}
	}

	row, found := g.store.Tables().Get(redisPeerTable, name)
	if !found {
		return nil
	}

	return g.store.WriteItems(ctx, lb.ItemWrite{Table: redisPeerTable, Key: name, Revision: row.Revision})
}

// Findings names the peers that were last seen on the Redis side of a migration.
func (g *Raft) Findings() (findings []doctor.Finding) {
	for _, name := range g.redisPeers() {
		findings = append(findings, doctor.Warning("members",
			name+" was last seen in Redis, and gets this cluster's rules and keys only while srsx migrate runs",
			"finish the migration; if that peer is gone for good, run srsx force-leave "+name))
	}

	return findings
}
