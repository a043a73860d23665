package node

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Raft writes the whole configuration for each change, and every member gets that entry. The leader
// of a large cluster therefore coalesces changes of replicas: it applies each to its own raft at
// once, stores a barrier in place of the entry, and writes the configuration later. Commits and
// elections depend only on the voters, whose changes are never delayed. See ADR 0038.

const (
	// maxUncoalesced is the largest cluster in which each change is an entry.
	maxUncoalesced = 16
	// pausePerMember times the members is the least time between two configurations that change no
	// voter. A member takes 100 bytes, so each peer gets at most 20 KB of them a second.
	pausePerMember = 5 * time.Millisecond
)

// coalescer is the leader's record of the last configuration in its log.
type coalescer struct {
	mu      sync.Mutex
	term    uint64    // of that entry; 0: this process has written none
	next    time.Time // end of the pause
	pending bool      // raft has a later configuration
}

// coalesce turns an entry that this peer is about to append as the leader into a barrier, if that may
// replace it. Raft passes the same entry on to its followers and its state machine.
func (n *Node) coalesce(r Consensus, entry *raft.Log) {
	before := r.GetConfiguration().Configuration().Servers
	after := raft.DecodeConfiguration(entry.Data).Servers
	delayable := len(after) > maxUncoalesced && slices.Equal(votersOf(before), votersOf(after)) &&
		(len(after) <= len(before) || !n.config.isOlder(string(after[len(after)-1].ID))) // raft appends a newcomer
	c := &n.coalescer
	c.mu.Lock()
	defer c.mu.Unlock()
	c.pending = delayable && c.term == entry.Term && time.Now().Before(c.next)
	if c.pending {
		entry.Type = raft.LogBarrier
		entry.Data = nil
		return
	}
	c.term = entry.Term
	c.next = time.Now().Add(time.Duration(len(after)) * pausePerMember)
}

func votersOf(servers []raft.Server) (voters []raft.Server) {
	for _, s := range servers {
		if s.Suffrage != raft.Nonvoter {
			voters = append(voters, s)
		}
	}
	return voters
}

// writeCoalesced writes the leader's configuration if the log may lack it. That includes the start of
// a term: an earlier leader, which may have been this peer, can have changes that it never wrote.
func (n *Node) writeCoalesced(ctx context.Context) {
	if n.unavailable() != nil || n.raft.State() != raft.Leader {
		return
	}
	large := len(n.raft.GetConfiguration().Configuration().Servers) > maxUncoalesced
	term := n.raft.CurrentTerm()
	c := &n.coalescer
	c.mu.Lock()
	due := (c.pending || (large && c.term != term)) && !time.Now().Before(c.next)
	c.mu.Unlock()
	if !due {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	// No member has this id, so the entry repeats the configuration.
	if err := n.AwaitFuture(ctx, func() raft.Future { return n.raft.RemoveServer("none", 0, requestTimeout) }); err != nil {
		n.log.DebugContext(ctx, "writing the configuration failed", "err", err) // this peer no longer leads
	}
}
