package simulation

import (
	"bytes"
	"errors"
	"io"
	"time"

	"github.com/hashicorp/raft"

	"srsx/cluster/node"
)

// running returns the member of a peer whose process runs, or nil.
func (g *group) running(id string) *member {
	if p := g.members[id]; p != nil && p.host.alive() {
		return p
	}
	return nil
}

// run delivers leadership changes and committed entries, sometimes late, until Shutdown.
func (p *member) run() {
	defer close(p.ended)
	for {
		select {
		case <-p.work:
		case <-p.stop:
			return
		}
		for p.sendNotice() || p.restoreMachine() || p.apply() {
			continue
		}
		p.compact()
	}
}

func (p *member) sendNotice() bool {
	p.group.mu.Lock()
	if len(p.notices) == 0 {
		p.group.mu.Unlock()
		return false
	}
	leads := p.notices[0]
	p.notices = p.notices[1:]
	p.group.mu.Unlock()
	select {
	case p.led <- leads:
	case <-p.stop:
	}
	return true
}

func (p *member) restoreMachine() bool {
	p.group.mu.Lock()
	if !p.restore {
		p.group.mu.Unlock()
		return false
	}
	p.restore = false
	_, image := p.readSnapshot()
	p.group.mu.Unlock()
	if err := p.machine.Restore(io.NopCloser(bytes.NewReader(image))); err != nil {
		panic(err)
	}
	return true
}

// apply applies a batch of entries. Like raft, it does not pass on no-ops and barriers.
func (p *member) apply() bool {
	const limit = 64
	var entries []*raft.Log
	var futures []*future
	p.delayApply()
	p.group.mu.Lock()
	if p.restore {
		p.group.mu.Unlock()
		return true
	}
	for p.applied < p.commit && len(entries) < limit {
		p.applied++
		entry := &raft.Log{}
		if err := p.logs.GetLog(p.applied, entry); err != nil {
			panic(err)
		}
		f := p.waiting[p.applied]
		delete(p.waiting, p.applied)
		if entry.Type == raft.LogCommand || entry.Type == raft.LogConfiguration {
			entries = append(entries, entry)
			futures = append(futures, f)
		} else if f != nil {
			defer f.settle(nil, nil)
		}
	}
	p.group.mu.Unlock()
	if len(entries) == 0 {
		return false
	}
	for i, response := range p.machine.ApplyBatch(entries) {
		if futures[i] != nil {
			futures[i].settle(response, nil)
		}
	}
	return true
}

// delayApply makes a peer lag at random.
func (p *member) delayApply() {
	r := p.group.random.forEvent("apply", p.host.id)
	if late := locked(p, func() bool { return p.applied < p.commit }); late && chance(r, 10) {
		time.Sleep(between(r, 0, 60*time.Millisecond))
	}
}

const snapshotAfter = 60 // entries

// compact takes a snapshot now and then, and shortens the log.
func (p *member) compact() {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	if p.applied < p.base.Index+snapshotAfter || p.restore {
		return
	}
	state, err := p.machine.Snapshot()
	if err != nil {
		panic(err)
	}
	term, _ := p.termAt(p.applied)
	p.writeSnapshot(&raft.SnapshotMeta{Index: p.applied, Term: term}, state.Persist)
	first, _ := p.logs.FirstIndex()
	trailing := p.group.random.forEvent("trailing", p.host.id).Uint64N(snapshotAfter)
	if last := p.base.Index - trailing; first > 0 && last >= first {
		if err := p.logs.DeleteRange(first, last); err != nil {
			panic(err)
		}
	}
}

func (p *member) writeSnapshot(of *raft.SnapshotMeta, write func(raft.SnapshotSink) error) {
	sink, err := p.snapshots.Create(1, of.Index, of.Term, raft.Configuration{}, 1, nil)
	if err == nil {
		err = errors.Join(write(sink), sink.Close())
	}
	if err != nil {
		panic(err)
	}
	list, _ := p.snapshots.List()
	p.base = list[0]
}

func (p *member) readSnapshot() (*raft.SnapshotMeta, []byte) {
	if p.base.Index == 0 {
		return p.base, nil
	}
	_, source, err := p.snapshots.Open(p.base.ID)
	if err != nil {
		panic(err)
	}
	image, _ := io.ReadAll(source)
	return p.base, image
}

var _ node.Consensus = (*member)(nil)

func locked[T any](p *member, at func() T) T {
	p.group.mu.Lock()
	defer p.group.mu.Unlock()
	return at()
}

func (p *member) State() raft.RaftState {
	if p.leads.Load() {
		return raft.Leader
	}
	return raft.Follower
}

func (p *member) CurrentTerm() uint64    { return locked(p, func() uint64 { return p.term }) }
func (p *member) CommitIndex() uint64    { return locked(p, func() uint64 { return p.commit }) }
func (p *member) LastIndex() uint64      { return locked(p, func() uint64 { return p.last }) }
func (p *member) LastContact() time.Time { return time.Unix(0, p.contact.Load()) }

func (p *member) LeaderWithID() (raft.ServerAddress, raft.ServerID) {
	id := locked(p, func() string { return p.leader })
	return raft.ServerAddress(id), raft.ServerID(id)
}

// RegisterObserver does nothing: led reports every change.
func (p *member) RegisterObserver(*raft.Observer)   {}
func (p *member) DeregisterObserver(*raft.Observer) {}

func (p *member) Apply(entry []byte, _ time.Duration) raft.ApplyFuture {
	return p.propose(raft.LogCommand, entry)
}

func (p *member) Barrier(time.Duration) raft.Future { return p.propose(raft.LogBarrier, nil) }

func (p *member) propose(kind raft.LogType, data []byte) *future {
	return locked(p, func() *future {
		switch {
		case !p.host.alive():
			return failed(raft.ErrRaftShutdown)
		case !p.leads.Load():
			return failed(raft.ErrNotLeader)
		default:
			return p.append(kind, data)
		}
	})
}

// LeadershipTransferToServer needs a voter that has the whole log.
func (p *member) LeadershipTransferToServer(id raft.ServerID, _ raft.ServerAddress) raft.Future {
	return locked(p, func() *future {
		g := p.group
		next := g.running(string(id))
		if !p.leads.Load() || next == nil || !g.net.reaches(p.host.id, string(id)) || next.compareLog(p) < 0 || g.voters(next) == nil {
			return failed(raft.ErrEnqueueTimeout)
		}

		p.adopt(p.term, "")
		g.vote(next)

		return failed(nil)
	})
}

// sendsHeartbeats and stands ask the node, which may hold raft's messages back.
func (p *member) sendsHeartbeats() bool {
	return p.transport.AppendEntries("", "", &raft.AppendEntriesRequest{Term: p.term, LeaderCommitIndex: 1}, &raft.AppendEntriesResponse{}) == nil
}

func (p *member) stands() bool { return p.transport.RequestPreVote("", "", nil, nil) == nil }

// members is the configuration, which never changes here.
type members struct {
	*future
	group *group
}

func (m members) Configuration() raft.Configuration {
	var c raft.Configuration
	for _, id := range m.group.ids {
		suffrage := map[bool]raft.ServerSuffrage{true: raft.Voter, false: raft.Nonvoter}[m.group.votes(id)]
		c.Servers = append(c.Servers, raft.Server{Suffrage: suffrage, ID: raft.ServerID(id), Address: raft.ServerAddress(id)})
	}
	return c
}

func (p *member) GetConfiguration() raft.ConfigurationFuture {
	return members{failed(nil), p.group}
}

// Shutdown stops the member and fails its pending futures.
func (p *member) Shutdown() raft.Future {
	close(p.stop)
	<-p.ended
	return locked(p, func() *future {
		for _, f := range p.waiting {
			f.settle(nil, raft.ErrRaftShutdown)
		}
		clear(p.waiting)
		return failed(nil)
	})
}
