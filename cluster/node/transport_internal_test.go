package node

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// fakeLeader is the raft of a leader with one follower.
type fakeLeader struct {
	Consensus

	term, commit, last atomic.Uint64
}

func (*fakeLeader) State() raft.RaftState                      { return raft.Leader }
func (l *fakeLeader) CurrentTerm() uint64                      { return l.term.Load() }
func (l *fakeLeader) CommitIndex() uint64                      { return l.commit.Load() }
func (l *fakeLeader) LastIndex() uint64                        { return l.last.Load() }
func (*fakeLeader) GetConfiguration() raft.ConfigurationFuture { return oneFollower{} }

type oneFollower struct{ raft.IndexFuture }

func (oneFollower) Configuration() raft.Configuration {
	return raft.Configuration{Servers: []raft.Server{{ID: "follower"}}}
}

// fakeFollower remembers the last commit index that it received.
type fakeFollower struct {
	Transport

	rejects bool
	commit  atomic.Uint64
}

func (f *fakeFollower) AppendEntries(_ raft.ServerID, _ raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	f.commit.Store(req.LeaderCommitIndex)
	resp.Success = !f.rejects
	return nil
}

func TestCommitIndexIsSentOnlyForAStoredAndCommittedEntry(t *testing.T) {
	for name, c := range map[string]struct {
		rejects            bool
		term, commit, last uint64 // of the leader, after it sent entry 5 in term 2
		want               uint64
	}{
		"committed":                 {term: 2, commit: 5, last: 5, want: 5},
		"not committed":             {term: 2, commit: 4, last: 5, want: 4},
		"committed in a later term": {term: 3, commit: 5, last: 5, want: 4},
		"more entries follow":       {term: 2, commit: 5, last: 6, want: 4},
		"rejected":                  {rejects: true, term: 2, commit: 5, last: 5, want: 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader := &fakeLeader{}
				follower := &fakeFollower{rejects: c.rejects}
				set := func(term, commit, last uint64) {
					synctest.Wait()
					leader.term.Store(term)
					leader.commit.Store(commit)
					leader.last.Store(last)
					time.Sleep(time.Second)
				}
				set(2, 4, 5)
				defer set(4, 6, 6)
				transport := &retryingTransport{Transport: follower, machine: newTestMachine(), suspensions: &suspensions{}}
				transport.raft.Store(new(Consensus(leader)))
				req := &raft.AppendEntriesRequest{Term: 2, Entries: []*raft.Log{{Index: 5, Term: 2}}, LeaderCommitIndex: 4}
				if err := transport.AppendEntries("follower", "", req, &raft.AppendEntriesResponse{}); err != nil {
					t.Fatal(err)
				}
				set(c.term, c.commit, c.last)
				if got := follower.commit.Load(); got != c.want {
					t.Errorf("follower's commit index = %d; want %d", got, c.want)
				}
			})
		})
	}
}
