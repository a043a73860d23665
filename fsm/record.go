package fsm

import (
	"cmp"
	"iter"
	"slices"
	"unique"
)

// record is a stored placement. It is immutable, because snapshots share it.
type record struct {
	stream     Stream
	origin     *originSet
	generation uint64
	placedAt   int64    // Unix ms
	holders    []Holder // sorted
	idleSince  int64    // Unix ms; 0: held
	orphaned   bool
	publishing bool
}

// originIndex is the placements on one origin. Snapshots may read only id.
type originIndex struct {
	id      OriginID
	records tree[*record] // by stream; includes copies
	alone   originSet
}

func newOriginIndex(id OriginID) *originIndex {
	x := &originIndex{id: id, records: newTree(lessByStream)}
	x.alone.originIndex = x
	return x
}

// originSet is the primary and the copies of a placement. It is immutable. All placements with
// only one origin share that origin's set, so they need no memory for copies.
type originSet struct {
	*originIndex
	copies        roles
	unpublishedAt int64 // Unix ms of the last Unpublish; only with copies
}

// with returns the set of this primary and copies.
func (x *originIndex) with(copies roles, unpublishedAt int64) *originSet {
	if len(copies) == 0 {
		return &x.alone
	}
	return &originSet{x, copies, unpublishedAt}
}

func (x *originIndex) oldestFirst() []*record { return sortByGeneration(x.records.Scan) }

// sortByGeneration puts records in the order in which commands and snapshots
// process them. That order is part of the protocol between peers.
func sortByGeneration(records iter.Seq[*record]) []*record {
	return slices.SortedFunc(records, func(a, b *record) int { return cmp.Compare(a.generation, b.generation) })
}

// lessByStream is the order of [Stream.Compare], without copying the streams.
func lessByStream(a, b *record) bool {
	switch {
	case a.stream.VHost != b.stream.VHost:
		return a.stream.VHost < b.stream.VHost
	case a.stream.App != b.stream.App:
		return a.stream.App < b.stream.App
	default:
		return a.stream.Name < b.stream.Name
	}
}

func lessByExpiry(a, b *record) bool {
	return cmp.Or(cmp.Compare(a.expiresAt(), b.expiresAt()), cmp.Compare(a.generation, b.generation)) < 0
}

// expiresAt returns when an idle placement expires, in Unix ms.
func (r *record) expiresAt() int64 {
	if r.orphaned {
		return r.idleSince + OrphanAfter.Milliseconds()
	}
	return r.idleSince + ReleaseAfter.Milliseconds()
}

func (r *record) heldBy(h Holder) bool { return slices.Contains(r.holders, h) }

func (r *record) addHolder(h Holder) {
	h.Peer = intern(h.Peer)
	r.holders = slices.Concat(r.holders, []Holder{h})
	slices.SortFunc(r.holders, Holder.compare)
	r.idleSince = 0
	r.orphaned = false
}

func (r *record) removeHolder(h Holder, now int64) {
	r.holders = slices.DeleteFunc(slices.Clone(r.holders), func(other Holder) bool { return other == h })
	if len(r.holders) == 0 {
		r.setIdle(now)
	}
}

func (r *record) setIdle(now int64) {
	r.holders = nil
	r.idleSince = max(now, 1)
}

// intern returns a copy of s that equal strings usually share.
func intern(s string) string { return unique.Make(s).Value() }
