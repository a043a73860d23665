package fsm

import (
	"iter"
	"slices"
	"strings"
	"sync"
	"time"
)

// view is the replicated data and the read methods that [State] and [Snapshot]
// share. Callers must not modify the slices in returned values.
type view struct {
	index    uint64
	sequence uint64
	now      int64 // Unix ms
	copies   int   // in all placements
	cluster  Cluster
	origins  []*originEntry // ordered by id; copied on write
	byStream tree[*record]
	tables   Tables
}

// originEntry is a stored origin. It is immutable, because snapshots share it.
type originEntry struct {
	Origin
	hash   uint64 // of the id, for the policy
	placed *originIndex
}

func newOriginEntry(o Origin) *originEntry {
	return &originEntry{Origin: o, hash: hashText(hashStart, string(o.ID)), placed: newOriginIndex(o.ID)}
}

// Index returns the log index of the last applied entry.
func (v *view) Index() uint64 { return v.index }

// Sequence returns the number of applied commands, including refused ones. An
// entry has many commands, so generations come from here and not from the index.
func (v *view) Sequence() uint64 { return v.sequence }

// Now returns the state machine's time: the latest timestamp of any entry.
func (v *view) Now() time.Time { return timeOf(v.now) }

// Len returns the number of placements.
func (v *view) Len() int { return v.byStream.Len() }

// OriginCount returns the number of origins.
func (v *view) OriginCount() int { return len(v.origins) }

// Origin returns one origin.
func (v *view) Origin(id OriginID) (Origin, bool) {
	if o := v.findOrigin(id); o != nil {
		return o.Origin, true
	}
	return Origin{}, false
}

// Origins returns all origins ordered by id.
func (v *view) Origins() []Origin {
	all := make([]Origin, len(v.origins))
	for i, o := range v.origins {
		all[i] = o.Origin
	}
	return all
}

// Evacuating yields the origins that are evacuating and not down.
func (v *view) Evacuating() iter.Seq[Origin] {
	return func(yield func(Origin) bool) {
		for _, o := range v.origins {
			if o.Evacuating && o.State != Down && !yield(o.Origin) {
				return
			}
		}
	}
}

// Placement returns the placement of a stream. It does not allocate.
func (v *view) Placement(stream Stream) (Placement, bool) {
	if r := v.find(stream); r != nil {
		return v.placement(r), true
	}
	return Placement{}, false
}

// Placements yields all placements ordered by stream.
func (v *view) Placements() iter.Seq[Placement] {
	return func(yield func(Placement) bool) {
		v.byStream.Scan(func(r *record) bool { return yield(v.placement(r)) })
	}
}

func (v *view) placement(r *record) Placement {
	return Placement{
		Stream: r.stream, Origin: r.origin.id, Incarnation: v.findOrigin(r.origin.id).Incarnation,
		Generation: r.generation, PlacedAt: timeOf(r.placedAt), Publishing: r.publishing,
		Holders: r.holders, IdleSince: timeOf(r.idleSince), Orphaned: r.orphaned, Copies: r.origin.copies,
	}
}

// searchKeys avoids an allocation per lookup: a key passed to the tree escapes.
var searchKeys = sync.Pool{New: func() any { return new(record) }} //nolint:gochecknoglobals // a cache

// find returns the record of a stream, or nil.
func (v *view) find(stream Stream) *record {
	key := searchKeys.Get().(*record) //nolint:errcheck // the pool has only records
	defer searchKeys.Put(key)
	key.stream = stream
	r, _ := v.byStream.Get(key)
	return r
}

// findOrigin returns the entry of an origin, or nil.
func (v *view) findOrigin(id OriginID) *originEntry {
	if i, ok := v.searchOrigin(id); ok {
		return v.origins[i]
	}
	return nil
}

func (v *view) searchOrigin(id OriginID) (position int, found bool) {
	return slices.BinarySearchFunc(v.origins, id, func(o *originEntry, id OriginID) int {
		return strings.Compare(string(o.ID), string(id))
	})
}
