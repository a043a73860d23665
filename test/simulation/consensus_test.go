package simulation

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
)

// group is a simulated consensus with only Raft's guarantees: entries stored by a majority are
// committed, ordered and durable. Leaders can fail at any time, uncommitted entries may or may not
// survive, two members may both act as leader, and every message is delayed. It inspects the
// network directly, so it needs no heartbeats.
type group struct {
	net    *network
	random seededRand
	ids    []string // of all peers

	mu      sync.Mutex
	members map[string]*member // the latest run of each peer, which may be over
}

// member implements node.Consensus for one run of a peer. group.mu guards the fields from term
// on.
type member struct {
	node.Consensus // nil; unused methods panic

	group     *group
	host      *host
	logs      raft.CommitTrackingLogStore
	stable    raft.StableStore
	snapshots raft.SnapshotStore
	machine   raft.BatchingFSM
	transport node.Transport
	contact   atomic.Int64 // Unix nanoseconds at which it last had a leader
	led       chan<- bool
	work      chan struct{} // capacity 1; wakes run
	stop      chan struct{}
	ended     chan struct{} // closed when run has returned
	leads     atomic.Bool   // written under group.mu; State must not block

	term        uint64
	leader      string
	last        uint64 // index of the last entry on disk, or in the snapshot
	commit      uint64
	applied     uint64
	base        *raft.SnapshotMeta // the latest snapshot
	matched     map[string]uint64  // while leading: each peer's match index
	knownCommit map[string]uint64  // while leading: the commit index that each peer knows
	inFlight    map[string]bool    // while leading: the requests of the last resendAfter, each with its peer
	waiting     map[uint64]*future // by index: entries that were proposed here
	notices     []bool             // for led
	restore     bool               // base came from a leader and is not in the machine yet
}

// future is a proposed entry.
type future struct {
	term, index uint64
	done        chan struct{}
	response    any
	err         error
}

var _ raft.ApplyFuture = (*future)(nil)

func (f *future) Error() error  { <-f.done; return f.err }
func (f *future) Index() uint64 { return f.index }
func (f *future) Response() any { return f.response }

func (f *future) settle(response any, err error) {
	f.response = response
	f.err = err
	close(f.done)
}

func failed(err error) *future {
	f := &future{done: make(chan struct{})}
	f.settle(nil, err)
	return f
}

const termKey = "CurrentTerm" // raft's key

// join starts a member on its existing disk; see node.StartConsensus.
func (g *group) join(h *host, c *raft.Config, m raft.FSM, logs raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore, t raft.Transport) (*member, error) {
	p := &member{
		group: g, host: h, stable: stable, snapshots: snapshots, led: c.NotifyCh,
		transport: t.(node.Transport),                 //nolint:errcheck // true for every node
		machine:   m.(raft.BatchingFSM),               //nolint:errcheck // true for every node
		logs:      logs.(raft.CommitTrackingLogStore), //nolint:errcheck // true for every node
		base:      &raft.SnapshotMeta{},
		waiting:   make(map[uint64]*future),
		work:      make(chan struct{}, 1), stop: make(chan struct{}), ended: make(chan struct{}),
	}
	var err error
	p.term, err = stable.GetUint64([]byte(termKey))
	if err != nil {
		return nil, err
	}
	if list, _ := snapshots.List(); len(list) > 0 {
		p.base = list[0]
	}
	p.last, err = logs.LastIndex()
	if err != nil {
		return nil, err
	}
	p.last = max(p.last, p.base.Index)
	p.commit = p.base.Index
	p.applied = p.base.Index
	g.mu.Lock()
	defer g.mu.Unlock()
	g.members[h.id] = p
	go p.run()
	return p, nil
}

// termAt returns the term of an entry, false when this member does not have it.
func (p *member) termAt(index uint64) (uint64, bool) {
	if index == p.base.Index {
		return p.base.Term, true
	}
	var entry raft.Log
	err := p.logs.GetLog(index, &entry)
	return entry.Term, err == nil
}

func (p *member) lastTerm() uint64 { term, _ := p.termAt(p.last); return term }

// compareLog compares logs as Raft's voters do.
func (p *member) compareLog(o *member) int {
	return cmp.Or(cmp.Compare(p.lastTerm(), o.lastTerm()), cmp.Compare(p.last, o.last))
}

// adopt makes the member a follower of leader in term.
func (p *member) adopt(term uint64, leader string) {
	if term == p.term && leader == p.leader {
		return
	}
	if term > p.term {
		p.term = term
		if err := p.stable.SetUint64([]byte(termKey), term); err != nil {
			panic(err)
		}
	}
	p.leads.Store(false)
	p.leader = leader
	for index, f := range p.waiting {
		if index > p.commit {
			f.settle(nil, raft.ErrLeadershipLost)
			delete(p.waiting, index)
		}
	}
	p.notify(false)
}

func (p *member) notify(leads bool) {
	p.notices = append(p.notices, leads)
	p.wake()
}

func (p *member) wake() {
	select {
	case p.work <- struct{}{}:
	default:
	}
}

// append adds an entry to a leader's log and sends it.
func (p *member) append(kind raft.LogType, data []byte) *future {
	f := &future{term: p.term, index: p.last + 1, done: make(chan struct{})}
	p.waiting[f.index] = f
	p.store(&raft.Log{Index: f.index, Term: p.term, Type: kind, Data: data, AppendedAt: time.Now()})
	p.advance()
	for _, id := range p.group.ids {
		p.replicate(id)
	}
	return f
}

func (p *member) store(entries ...*raft.Log) {
	if err := errors.Join(p.logs.StageCommitIndex(p.commit), p.logs.StoreLogs(entries)); err != nil {
		panic(err)
	}
	p.last = entries[len(entries)-1].Index
}

// appendRequest combines AppendEntries and InstallSnapshot.
type appendRequest struct {
	from                *member
	term                uint64
	prevIndex, prevTerm uint64 // the entry before the first
	entries             []*raft.Log
	commit              uint64
	snapshot            *raft.SnapshotMeta // instead of entries
	image               []byte
}

// size is about that on the wire, in bytes.
func (r *appendRequest) size() int {
	const overhead = 100

	size := overhead + len(r.image)
	for _, entry := range r.entries {
		size += overhead + len(entry.Data)
	}

	return size
}

const resendAfter = 250 * time.Millisecond

// replicate sends a peer its missing entries and retries until it has them.
func (p *member) replicate(to string) {
	if !p.leads.Load() || to == p.host.id || (p.matched[to] == p.last && p.knownCommit[to] == p.commit) {
		return
	}
	out := &appendRequest{from: p, term: p.term, prevIndex: p.matched[to], commit: p.commit}
	var known bool
	out.prevTerm, known = p.termAt(out.prevIndex)
	if known {
		for index := out.prevIndex + 1; index <= p.last; index++ {
			entry := &raft.Log{}
			if p.logs.GetLog(index, entry) != nil {
				known = false
				break
			}
			out.entries = append(out.entries, entry)
		}
	}
	if !known {
		out.entries = nil
		out.snapshot, out.image = p.readSnapshot()
	}
	message := fmt.Sprint("entries ", out.term, out.prevIndex, len(out.entries), out.commit, out.snapshot != nil)
	if p.inFlight[to+message] { // replies and timers both lead here, so on a slow line the requests would multiply
		return
	}

	p.inFlight[to+message] = true
	if p.host.net.fits(p.host.id, to, out.size()) {
		p.host.send(to, message, func(at *host) { p.group.deliver(at, out) })
	}
	time.AfterFunc(resendAfter, func() {
		p.group.mu.Lock()
		defer p.group.mu.Unlock()

		delete(p.inFlight, to+message)
		if p.term == out.term && p.host.alive() && (p.matched[to] <= out.prevIndex || p.knownCommit[to] < out.commit) {
			p.replicate(to)
		}
	})
}

// deliver processes a request and sends the reply.
func (g *group) deliver(at *host, in *appendRequest) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if at == nil || g.running(at.id) == nil {
		return
	}
	p := g.members[at.id]
	accepted := p.accept(in)
	term := p.term
	commit := p.commit
	at.send(in.from.host.id, fmt.Sprint("stored ", term, accepted, commit), func(back *host) {
		g.mu.Lock()
		defer g.mu.Unlock()
		leader := in.from
		switch {
		case back != leader.host || !leader.leads.Load() || leader.term != in.term:
		case term > leader.term:
			leader.adopt(term, "")
		default:
			leader.matched[at.id] = max(leader.matched[at.id], accepted)
			leader.knownCommit[at.id] = max(leader.knownCommit[at.id], commit)
			leader.advance()
			leader.replicate(at.id)
		}
	})
}

// accept stores a leader's entries and returns the match index.
func (p *member) accept(in *appendRequest) (matched uint64) {
	if in.term < p.term {
		return 0
	}
	p.adopt(in.term, in.from.host.id)
	if in.snapshot != nil {
		p.install(in)
		return in.snapshot.Index
	}
	if term, ok := p.termAt(in.prevIndex); (!ok || term != in.prevTerm) && in.prevIndex > p.base.Index {
		return 0
	}
	matched = in.prevIndex
	for i, entry := range in.entries {
		matched = entry.Index
		if term, ok := p.termAt(entry.Index); (ok && term == entry.Term) || entry.Index <= p.base.Index {
			continue
		}
		if entry.Index <= p.commit {
			panic(fmt.Sprintf("simulated consensus is broken: entry %d of %s replaced", entry.Index, p.host.id))
		}
		if entry.Index <= p.last {
			if err := p.logs.DeleteRange(entry.Index, p.last); err != nil {
				panic(err)
			}
		}
		p.store(in.entries[i:]...)
		matched = p.last
		break
	}
	if commit := min(in.commit, matched); commit > p.commit {
		p.commit = commit
		p.wake()
	}
	return matched
}

// install adopts a leader's snapshot, unless the log already covers it.
func (p *member) install(in *appendRequest) {
	if in.snapshot.Index <= p.commit {
		return
	}
	if term, ok := p.termAt(in.snapshot.Index); ok && term == in.snapshot.Term {
		p.commit = in.snapshot.Index // later entries may be committed and must stay
		p.wake()
		return
	}
	if first, _ := p.logs.FirstIndex(); first > 0 {
		if err := p.logs.DeleteRange(first, p.last); err != nil {
			panic(err)
		}
	}
	p.writeSnapshot(in.snapshot, func(sink raft.SnapshotSink) error { _, err := sink.Write(in.image); return err })
	p.restore = true
	p.last = p.base.Index
	p.commit = p.base.Index
	p.applied = p.base.Index
	p.wake()
}

// advance moves the commit index. Only entries of the current term are counted (Raft section
// 5.4.2).
func (p *member) advance() {
	stored := []uint64{p.last}
	for _, id := range p.group.ids {
		if id != p.host.id && p.group.votes(id) {
			stored = append(stored, p.matched[id])
		}
	}
	slices.Sort(stored)
	agreed := stored[(len(stored)-1)/2]
	if term, _ := p.termAt(agreed); agreed > p.commit && term == p.term {
		p.commit = agreed
		p.wake()
		for _, id := range p.group.ids {
			p.replicate(id) // sends the new commit index
		}
	}
}

// copies returns how many disks have the same entry at an index.
func (g *group) copies(index uint64) int {
	g.mu.Lock()
	defer g.mu.Unlock()
	limit := 0
	compacted := 0
	byTerm := make(map[uint64]int)
	for _, p := range g.members {
		if term, ok := p.termAt(index); ok {
			byTerm[term]++
			limit = max(limit, byTerm[term])
		} else if index < p.base.Index {
			compacted++
		}
	}
	return limit + compacted
}
