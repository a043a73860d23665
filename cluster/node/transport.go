package node

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// retryingTransport adapts how hashicorp/raft 1.8.0 uses its transport. See ADR 0011.
type retryingTransport struct {
	Transport

	electionTimeout time.Duration
	machine         *machine
	logs            *logStore
	lease           atomic.Int64 // the time.Duration in force; see Node.setTimeouts
	suspensions     *suspensions
	closing         <-chan struct{}
	raft            atomic.Pointer[Consensus] // nil until raft has started

	// See Node.giveWayIfUnfit.
	abandonedTerm atomic.Uint64 // nothing is sent in it, so the lease ends
	isUnfit       atomic.Bool   // this peer stands only if the others have elected no leader for a while
	caughtUp      sync.Map      // for each follower's ID, the time.Time at which it last had all committed entries
}

var errUnfit = errors.New("this peer is unfit to lead")

// standsLast reports whether the other voters should lead first. A full disk often still takes a term and a vote.
func (t *retryingTransport) standsLast() bool {
	return t.isUnfit.Load() || t.logs.refusal.Load() != nil
}

// AppendEntries retries at the heartbeat interval while the follower is unreachable or cannot store.
// Raft's own backoff grows to ten seconds, and a follower that recovered would stay stale that long.
// It blocks while the follower fetches the log from a parent.
func (t *retryingTransport) AppendEntries(
	id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse,
) error {
	if req.Term == t.abandonedTerm.Load() {
		return errUnfit
	}

	reached := t.suspensions.wait(string(id), req.Term, t.closing)
	if req.PrevLogEntry == 0 && len(req.Entries) == 0 && req.LeaderCommitIndex == 0 {
		t.alignHeartbeat()
		return t.Transport.AppendEntries(id, addr, req, resp)
	}
	if reached > req.PrevLogEntry+uint64(len(req.Entries)) {
		skipTo(reached, req, resp)
		return nil
	}
	err := t.Transport.AppendEntries(id, addr, req, resp)
	failed := func() bool { return err != nil || failedToStore(req, resp) }
	for failed() && t.replicatesTo(id, req.Term) {
		time.Sleep(t.heartbeatInterval())
		err = t.Transport.AppendEntries(id, addr, req, resp)
	}
	if err == nil && resp.Success && req.PrevLogEntry+uint64(len(req.Entries)) >= req.LeaderCommitIndex {
		t.caughtUp.Store(string(id), time.Now()) // an idle leader gets here after each CommitTimeout
	}
	if err != nil || !resp.Success || len(req.Entries) == 0 {
		return err
	}
	if last := req.Entries[len(req.Entries)-1]; last.Index > req.LeaderCommitIndex {
		go t.sendOnCommit(id, addr, &raft.AppendEntriesRequest{
			RPCHeader: req.RPCHeader, Term: req.Term,
			PrevLogEntry: last.Index, PrevLogTerm: last.Term, LeaderCommitIndex: last.Index,
		})
	}
	return nil
}

// skipTo makes raft continue after an index that a replica has fetched. Raft offers no call for
// that, but takes the next index from the last entry of a successful request. Without it, raft would
// repeat the entries of the whole suspension, or send a snapshot that is older than the replica's state.
func skipTo(index uint64, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	req.Entries = []*raft.Log{{Index: index}}
	*resp = raft.AppendEntriesResponse{Term: req.Term, LastLog: index, Success: true}
}

// failedToStore reports whether a follower rejected entries that continue its log, as it does
// while its disk is full. Raft sets NoRetryBackoff when the logs do not match.
func failedToStore(req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) bool {
	return !resp.Success && !resp.NoRetryBackoff && resp.Term == req.Term && resp.LastLog == req.PrevLogEntry
}

// sendOnCommit sends an empty AppendEntries as soon as its LeaderCommitIndex is committed. Raft
// sends the same message, but only after CommitTimeout. If more entries follow, they carry the
// commit index instead.
func (t *retryingTransport) sendOnCommit(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest) {
	r := t.raft.Load()
	for r != nil && (*r).LastIndex() == req.LeaderCommitIndex {
		applied := t.machine.nextChange()
		// Check the term last: a later leader may commit a different entry at this index.
		committed := (*r).CommitIndex() >= req.LeaderCommitIndex
		if !t.replicatesTo(id, req.Term) {
			return
		}
		if committed {
			_ = t.Transport.AppendEntries(id, addr, req, &raft.AppendEntriesResponse{}) // raft repeats it
			return
		}
		select {
		case <-applied:
		case <-time.After(retryPause): // raft's no-ops and barriers do not reach the machine
		}
	}
}

func (t *retryingTransport) heartbeatInterval() time.Duration { return t.electionTimeout / 5 }

// alignHeartbeat sleeps until the next multiple of the heartbeat interval, so that one wake-up
// serves all followers. Wake-ups are most of the cost of an idle leader. A heartbeat that is just
// late goes at once.
func (t *retryingTransport) alignHeartbeat() {
	interval := t.heartbeatInterval()
	if late := time.Duration(time.Now().UnixNano()) % interval; late > interval/4 {
		time.Sleep(interval - late)
	}
}

// leads reports whether raft has started and is the leader.
func (t *retryingTransport) leads() bool {
	r := t.raft.Load()
	return r != nil && (*r).State() == raft.Leader
}

// replicatesTo reports whether this peer still leads in term and id is still a member.
func (t *retryingTransport) replicatesTo(id raft.ServerID, term uint64) bool {
	r := t.raft.Load()
	if r == nil || (*r).State() != raft.Leader || (*r).CurrentTerm() != term {
		return false
	}
	servers := (*r).GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
}

// AppendEntriesPipeline disables pipelining. When a follower rejects entries, raft stops the
// pipeline's reader first, and the sender can block on it forever. The follower then gets no more
// entries in this term, and raft cannot shut down.
func (*retryingTransport) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

func (t *retryingTransport) RequestVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse,
) error {
	return t.retry(func() error { return t.Transport.RequestVote(id, addr, req, resp) })
}

func (t *retryingTransport) RequestPreVote(
	id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse,
) error {
	othersNeed := 6 * max(t.electionTimeout, time.Duration(t.lease.Load()))
	if r := t.raft.Load(); r != nil && t.standsLast() && time.Since((*r).LastContact()) < othersNeed {
		return errUnfit
	}

	return t.retry(func() error { return t.Transport.RequestPreVote(id, addr, req, resp) })
}

func (t *retryingTransport) TimeoutNow(
	id raft.ServerID, addr raft.ServerAddress, req *raft.TimeoutNowRequest, resp *raft.TimeoutNowResponse,
) error {
	return t.retry(func() error { return t.Transport.TimeoutNow(id, addr, req, resp) })
}

// maxPooled is the most idle connections that a transport has to one peer.
const maxPooled = 4

// retry repeats a call that failed quickly, because a pooled connection may date from before the
// peer's restart. Raft asks each voter only once, so a stale connection could cost an election.
func (t *retryingTransport) retry(call func() error) error {
	began := time.Now()
	for range maxPooled {
		if err := call(); err == nil || time.Since(began) > t.electionTimeout/2 {
			return err
		}
	}
	return call()
}
