package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/hashicorp/raft"

	"srsx/fsm/wire"
)

// A kindFetch request has the replica's term and commit index. The reply has an error or 0, and
// then the committed entries after that index: term, type and data of each.

// maxFetchBytes ends a reply early. The entry that exceeds it is still included.
const maxFetchBytes = 1 << 20

var errLaterTerm = errors.New("a later term has begun")

// fetchLoop copies the parent's committed entries into this peer's log until the first error.
func (t *treeFollower) fetchLoop(ctx context.Context, leader Leadership, parent string) error {
	for {
		var last raft.Log
		if err := t.logs.GetLog(t.raft.CommitIndex(), &last); err != nil {
			return fmt.Errorf("read the last committed entry: %w", err)
		}
		entries, err := t.fetch(ctx, parent, leader.Term, last.Index)
		if err == nil && len(entries) > 0 {
			err = t.appendLocally(ctx, leader, &raft.AppendEntriesRequest{
				PrevLogEntry: last.Index, PrevLogTerm: last.Term, Entries: entries, LeaderCommitIndex: entries[len(entries)-1].Index,
			})
		}
		if err != nil {
			return fmt.Errorf("fetch the entries after %d: %w", last.Index, err)
		}
	}
}

func (t *treeFollower) fetch(ctx context.Context, parent string, term, after uint64) ([]*raft.Log, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*t.config.scale(fetchWait))
	defer cancel()
	reply, err := t.rpc.Call(ctx, parent, kindFetch, wire.AppendUints(nil, term, after))
	d := &wire.Reader{Rest: reply}
	err = cmp.Or(err, remoteErr(d))
	if err != nil {
		return nil, err
	}
	var entries []*raft.Log
	for index := after + 1; len(d.Rest) > 0; index++ {
		entries = append(entries, &raft.Log{Index: index, Term: d.Uint(), Type: raft.LogType(d.Byte()), Data: d.Bytes()})
	}
	if d.Failed {
		return nil, malformed("entries", parent)
	}
	return entries, nil
}

func (s *treeServer) handleFetch(ctx context.Context, from string, request []byte) ([]byte, error) {
	d := &wire.Reader{Rest: request}
	term := d.Uint()
	after := d.Uint()
	if d.End() != nil {
		return nil, malformed("request for entries", from)
	}
	reply, err := s.committedAfter(ctx, term, after)
	if err != nil {
		return appendError(nil, err), nil
	}
	return reply, nil
}

// committedAfter returns a reply with the entries that were committed up to the given term.
func (s *treeServer) committedAfter(ctx context.Context, term, after uint64) ([]byte, error) {
	if err := s.unavailable(); err != nil {
		return nil, err
	}
	// Raft's no-ops and barriers do not end the wait. They go with the reply at its end.
	waiting, cancel := context.WithTimeout(ctx, s.config.scale(fetchWait))
	defer cancel()
	if s.raft.CommitIndex() <= after {
		if err := s.machine.await(waiting, after+1); err != nil && waiting.Err() == nil {
			return nil, err
		}
	}
	committed := s.raft.CommitIndex()
	if s.raft.CurrentTerm() > term { // read after the commit index, which a later leader may have set
		return nil, errLaterTerm
	}
	reply := []byte{codeNone}
	for index := after + 1; index <= committed && index-after <= maxAppendEntries && len(reply) < maxFetchBytes; index++ {
		var entry raft.Log
		if err := s.logs.GetLog(index, &entry); err != nil {
			return nil, fmt.Errorf("read entry %d: %w", index, err)
		}
		reply = wire.AppendBytes(append(wire.AppendUints(reply, entry.Term), byte(entry.Type)), entry.Data)
	}
	return reply, nil
}
