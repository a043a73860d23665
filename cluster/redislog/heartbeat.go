package redislog

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"srsx/fsm"
)

const (
	heartbeatInterval = time.Second
	// lease is how long presence and leadership last without a heartbeat. An exited process is
	// detected sooner, because its channel has no subscriber.
	lease = 3 * time.Second
	// compactAfter is the number of entries at which the leader writes a new base.
	compactAfter = 8192
)

// presence is who is there, as Redis last said.
type presence struct {
	gone    chan string   // a leader whose process has ended
	unheard chan struct{} // has a value when this peer does not listen where the others speak

	run       uint64 // number of this run of the peer
	duplicate atomic.Bool

	mu     sync.Mutex // guards what follows
	leader string     // id
	peers  []Peer     // by name
}

// errDuplicateID also occurs after a crash and restart, until the old lease expires.
var errDuplicateID = errors.New("another peer has the identity of this one: was its data directory copied?")

// Decisive returns nil if this peer can append to the log, or else the reason.
func (n *Node) Decisive() error {
	if n.presence.duplicate.Load() {
		return errDuplicateID
	}
	return n.Log.Decisive()
}

// Peers returns the peers with a current lease, sorted by name.
func (n *Node) Peers() []Peer {
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	return slices.Clone(n.presence.peers)
}

func (n *Node) leader() string {
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	return n.presence.leader
}

// heartbeatLoop renews this peer's lease and tracks leadership until ctx ends. Two leaders may
// overlap briefly. That is safe: the log orders their commands, and commands are idempotent.
func (n *Node) heartbeatLoop(ctx context.Context) {
	ticker := time.NewTicker(heartbeatInterval)
	defer ticker.Stop()
	var heard time.Time
	leads, gone := false, ""
	for {
		began := time.Now()
		leader, length, err := n.heartbeat(ctx, gone)
		n.noteWrite(ctx, err)
		if err == nil {
			heard = began
		}
		if duplicate := errors.Is(err, errDuplicateID); n.presence.duplicate.Swap(duplicate) != duplicate && duplicate {
			n.config.Log.WarnContext(ctx, "not among the peers yet", "err", err)
		}
		now := leader == n.config.ID && err == nil || leads && err != nil && time.Since(heard) < lease
		if now != leads && (leads || n.Barrier(ctx) == nil) { // catch up before leading
			leads = now
			n.config.Log.InfoContext(ctx, "leadership changed", "leads", leads)
			n.config.Balancer.Lead(leads)
		}
		if leads && length > compactAfter {
			n.needsBase.Store(true)
		}
		select {
		case <-ctx.Done():
			return
		case gone = <-n.presence.gone:
		case <-ticker.C:
			gone = ""
		}
	}
}

//go:embed heartbeat.lua
var heartbeatScript string

// heartbeat runs heartbeat.lua and stores the peer list.
func (n *Node) heartbeat(ctx context.Context, gone string) (leader string, length int64, err error) {
	self := n.config.Self()
	self.ID = n.config.ID
	info, err := json.Marshal(self)
	if err != nil {
		return "", 0, err
	}
	reads := !errors.Is(n.contact.err(), fsm.ErrVersion) // a peer that cannot read the log must not lead
	ctx, cancel := context.WithTimeout(ctx, lease)
	defer cancel()
	reply, err := redis.NewScript(heartbeatScript).Run(ctx, n.client(), []string{
		n.keys.peers, n.keys.leader, n.keys.log, n.keys.base, n.keys.peer + n.config.ID,
	}, n.config.ID, info, lease.Milliseconds(), keyTTL.Milliseconds(), gone, n.presence.run, reads).Slice()
	if err != nil {
		return "", 0, err
	}
	if len(reply) < 3 {
		return "", 0, errDuplicateID
	}
	leader = text(reply, 0)
	length, _ = reply[1].(int64)
	if listening, _ := reply[2].(int64); listening == 0 {
		select {
		case n.presence.unheard <- struct{}{}:
		default:
		}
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
	n.presence.mu.Lock()
	defer n.presence.mu.Unlock()
	n.presence.leader, n.presence.peers = leader, peers
	return leader, length, nil
}

// leave removes this peer from the peer list at once.
func (n *Node) leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	_ = n.client().HDel(ctx, n.keys.peers, n.config.ID).Err() // on failure the lease expires
}
