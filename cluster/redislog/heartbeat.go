package redislog

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/cluster/internal/async"
	"srsx/fsm"
	"srsx/lb/jobs"
)

// LeaseFree is why the leader changes.
const LeaseFree = "the lease in Redis was free: its last holder has stopped, or has not renewed it in time"

// compactAfter is the number of entries at which the leader writes a new base.
const compactAfter = 8192

// presence is the result of the last heartbeat. It is immutable.
type presence struct {
	leader string // id
	peers  []Peer // sorted by name
}

// errDuplicateID also occurs after a crash and restart, until the old lease expires.
var errDuplicateID = errors.New("another peer has the identity of this one: was its data directory copied?")

// Decisive returns nil if this peer can append to the log, or else the reason.
func (n *Node) Decisive() error {
	if n.duplicate.Load() {
		return errDuplicateID
	}
	return n.Log.Decisive()
}

// Peers returns the peers with a current lease, sorted by name.
func (n *Node) Peers() []Peer { return slices.Clone(n.presence.Load().peers) }

// heartbeatLoop renews this peer's lease and tracks leadership until ctx ends. Two leaders may
// overlap briefly. That is safe: the log orders their commands, and commands are idempotent.
func (n *Node) heartbeatLoop(ctx context.Context) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()

	record := jobs.Track(ctx, "redis.heartbeat")
	var renewed time.Time
	leads := false
	deadLeader := ""
	for {
		began := time.Now()
		var leader string
		var length int64
		err := record(func() (err error) {
			leader, length, err = n.heartbeat(ctx, deadLeader)
			return err
		})

		n.noteWrite(ctx, err)
		if err == nil && renewed.IsZero() {
			n.announce(ctx)
		}
		if err == nil {
			renewed = began
			async.TrySend(n.heard, struct{}{})
		}
		duplicate := errors.Is(err, errDuplicateID)
		wasDuplicate := n.duplicate.Swap(duplicate)
		if duplicate && !wasDuplicate {
			n.config.Log.WarnContext(ctx, "not among the peers yet", "err", err)
		}
		granted := leader == n.config.ID && err == nil
		unexpired := leads && err != nil && time.Since(renewed) < lease
		holdsLease := granted || unexpired
		stepsDown := leads && !holdsLease
		takesOver := !leads && holdsLease && n.Barrier(ctx) == nil // catch up before leading
		if stepsDown || takesOver {
			leads = holdsLease
			n.config.Log.InfoContext(ctx, "leadership changed", "leads", leads, "reason", LeaseFree, "err", err)
			n.config.Handler.SetLeader(leads)
		}
		if leads && length > compactAfter {
			n.needsBase.Store(true)
		}

		deadLeader = ""
		select {
		case <-ctx.Done():
			return
		case deadLeader = <-n.deadLeader:
		case <-n.arrived:
		case <-ticker.C:
		}
	}
}

// arrival is the news that a peer has got its first lease.
const arrival = "arrival"

// announce makes the others read the peer list now. A change of rules or keys waits only for the peers that are known.
func (n *Node) announce(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, heartbeatInterval)
	defer cancel()

	_ = clientOf(n.Log).Publish(ctx, n.keys.news, arrival).Err() // on failure their next heartbeat finds this peer
}

//go:embed heartbeat.lua
var heartbeatScript string

// heartbeat runs heartbeat.lua and stores the peer list.
func (n *Node) heartbeat(ctx context.Context, deadLeader string) (leader string, length int64, err error) {
	err = n.checkFleet(ctx)
	if err != nil {
		return "", 0, err
	}

	self := n.config.Self()
	self.ID = n.config.ID
	self.Commands = fsm.BatchVersion
	self.KeepsVisits = true
	info, err := json.Marshal(self)
	if err != nil {
		return "", 0, err
	}
	mayLead := !errors.Is(n.contact.err(), fsm.ErrVersion) // a peer that cannot read the log must not lead
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	reply, err := redis.NewScript(heartbeatScript).Run(ctx, clientOf(n.Log), []string{
		n.keys.peers, n.keys.leader, n.keys.log, n.keys.base, n.keys.peer + n.config.ID,
	}, n.config.ID, info, lease.Milliseconds(), keyTTL.Milliseconds(), deadLeader, n.runID, mayLead).Slice()
	if err != nil {
		return "", 0, err
	}
	if len(reply) < 3 {
		return "", 0, errDuplicateID
	}
	leader = text(reply, 0)
	length, _ = reply[1].(int64)
	if listening, _ := reply[2].(int64); listening == 0 {
		async.TrySend(n.unsubscribed, struct{}{})
	}
	var peers []Peer
	for i := 3; i < len(reply); i++ {
		var p Peer
		if json.Unmarshal([]byte(text(reply, i)), &p) == nil {
			p.Leads = p.ID == leader
			peers = append(peers, p)
		}
	}
	slices.SortFunc(peers, func(a, b Peer) int { return strings.Compare(a.Name, b.Name) })
	n.presence.Store(&presence{leader, peers})
	n.logOldPeers(ctx, peers)
	return leader, length, nil
}

// leave removes this peer from the peer list at once.
func (n *Node) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = clientOf(n.Log).HDel(ctx, n.keys.peers, n.config.ID).Err() // on failure the lease expires
}

// noteWrite uses the heartbeat's result to track whether Redis accepts writes.
//
// Any error reply counts as a refusal: before version 7, Redis wraps READONLY and similar errors in
// "ERR Error running script". After a failover by DNS, open connections still reach the old master,
// so each refusal triggers a reconnect.
func (n *Node) noteWrite(ctx context.Context, err error) {
	if _, refused := errors.AsType[redis.Error](err); !refused || errors.Is(n.contact.err(), errForeign) {
		if n.refusal.Swap(nil) != nil && err == nil {
			n.config.Log.InfoContext(ctx, "Redis takes writes again")
		}
		return
	}
	if n.refusal.Swap(&err) == nil {
		n.config.Log.WarnContext(ctx, "Redis refuses writes: new streams wait, placed ones continue", "err", err)
	}
	n.reconnect()
}
