package replicated

import (
	"cmp"
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/jobs"
)

const maxFormerStreams = 1 << 18 // in each of two generations; about 20 MB

// holderIndex tells which peers have, or had, sessions on a stream.
type holderIndex struct {
	*core

	former formerHolders
}

// formerHolders remembers the peers that have stopped holding a stream, for at least formerTTL. It
// is derived from the log, and is not part of the state.
type formerHolders struct {
	mu            sync.Mutex
	seed          maphash.Seed
	recent, older map[uint64][]formerHolder // by hash of the stream: a collision only adds a peer
	rotated       time.Time                 // start of recent
	since         time.Time                 // earlier holders may be missing
}

type formerHolder struct {
	peer  string
	until int64 // Unix ms
}

func (f *formerHolders) add(stream lb.Stream, peer string, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.recent == nil {
		f.seed = maphash.MakeSeed()
		f.recent = make(map[uint64][]formerHolder)
		f.rotated = now
	}

	if now.Sub(f.rotated) > formerTTL || len(f.recent) >= maxFormerStreams {
		if len(f.older) > 0 && f.rotated.After(f.since) {
			f.since = f.rotated
		}

		f.older = f.recent
		f.recent = make(map[uint64][]formerHolder)
		f.rotated = now
	}

	key := maphash.Comparable(f.seed, stream)
	others := slices.DeleteFunc(f.recent[key], func(h formerHolder) bool { return h.peer == peer })
	f.recent[key] = append(others, formerHolder{peer, jobs.Steady(now).UnixMilli()})
}

// skipped notes that a snapshot has replaced some of the log.
func (f *formerHolders) skipped(now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()

	f.since = now
}

// after returns the peers that held a stream after a time, and whether these are all.
func (f *formerHolders) after(stream lb.Stream, t time.Time) (peers []string, complete bool) {
	f.mu.Lock()
	defer f.mu.Unlock()

	if f.recent != nil {
		key := maphash.Comparable(f.seed, stream)
		for _, h := range slices.Concat(f.recent[key], f.older[key]) {
			if h.until >= jobs.Steady(t).UnixMilli() {
				peers = append(peers, h.peer)
			}
		}
	}

	return peers, !t.Before(f.since)
}

// noteFormerHolders compares s with the state before the entry, which must still be the published one.
func (x *holderIndex) noteFormerHolders(s *fsm.State, results []fsm.Result) {
	before := x.replica.snapshot.Load()
	for i := range results {
		for _, change := range results[i].Changes {
			if !mayEndHolds(change.Kind) {
				continue
			}

			was, _ := before.Placement(change.Stream)
			is, _ := s.Placement(change.Stream)
			for _, h := range was.Holders {
				_, stays := slices.BinarySearchFunc(is.Holders, h.Peer, func(h lb.Holder, peer string) int { return cmp.Compare(h.Peer, peer) })
				if !stays && h.Peer != x.self.Peer {
					x.former.add(change.Stream, h.Peer, time.Now())
				}
			}
		}
	}
}

func mayEndHolds(kind fsm.ChangeKind) bool {
	return kind == fsm.Held || kind == fsm.Released || kind == fsm.Forgotten || kind == fsm.Moved || kind == fsm.Replaced
}

// Holders returns the sorted ids of the other peers that hold one of the streams, or did within the
// given time, which may be up to an hour. A peer with a new session is missing until its hold is committed.
//
// complete is false if more may be missing: without a leader, or after a snapshot within that time.
func (x *holderIndex) Holders(within time.Duration, streams ...lb.Stream) (peers []string, complete bool) {
	state := x.replica.snapshot.Load()
	start := time.Now().Add(-within)
	complete = x.log.Decisive() == nil
	for _, stream := range streams {
		p, _ := state.Placement(stream)
		for _, h := range p.Holders {
			peers = append(peers, h.Peer)
		}

		former, all := x.former.after(stream, start)
		peers = append(peers, former...)
		complete = complete && all
	}

	slices.Sort(peers)
	return slices.DeleteFunc(slices.Compact(peers), func(peer string) bool {
		return peer == x.self.Peer || peer == fsm.FoundHolder.Peer
	}), complete
}
