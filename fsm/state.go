package fsm

import (
	"errors"
	"slices"
	"strings"
)

// Why a command was refused. A refused command has changed nothing.
var (
	ErrUnknownOrigin = errors.New("origin not known")
	ErrUnknownStream = errors.New("stream not placed")
	ErrOriginDown    = errors.New("origin is down")
	ErrDraining      = errors.New("origin is draining")
	ErrFull          = errors.New("cap reached")
	ErrStale         = errors.New("command is based on older state")
	ErrTooLong       = errors.New("name too long")
)

// MaxPart is the maximum length in bytes of a placed stream's vhost, app and name.
const MaxPart = 512

// State is the replicated state: origins, placements and tables. It must not be read
// during Apply; concurrent readers use a [Snapshot].
//
// A command's effect depends only on the state and the command. Anything that
// peers may configure differently, such as limits, is checked by the proposer.
type State struct {
	view

	// Secondary indexes, along with each origin's originIndex. Snapshots omit them.
	byExpiry   tree[*record] // idle placements only
	withCopies tree[*record]
	perVHost   map[string]int
	perHolder  map[Holder]int

	changes []Change // of the entry being applied
}

// NewState returns an empty state.
func NewState() *State {
	return &State{
		byStream: newTree(lessByStream), tables: NewTables(),
		byExpiry:   newTree(lessByExpiry),
		withCopies: newTree(lessByStream),
		perVHost:   make(map[string]int),
		perHolder:  make(map[Holder]int),
	}
}

// SkipTo numbers later commands above n. A log that can lose its tail uses it to
// keep new generations above the lost ones.
func (s *State) SkipTo(n uint64) { s.sequence = max(s.sequence, n) }

// LenIn returns the number of placements in a vhost.
func (s *State) LenIn(vhost string) int { return s.perVHost[vhost] }

// StreamsOn returns the number of placements on an origin, including copies.
func (s *State) StreamsOn(id OriginID) int {
	if o := s.findOrigin(id); o != nil {
		return o.placed.records.Len()
	}
	return 0
}

// Unpublished returns up to limit placements that are only on this origin and have no publisher.
func (s *State) Unpublished(id OriginID, limit int) (list []Placement) {
	if o := s.findOrigin(id); o != nil {
		o.placed.records.Scan(func(r *record) bool {
			if !r.publishing && len(r.origin.copies) == 0 && !r.heldBy(FoundHolder) {
				list = append(list, s.placement(r))
			}
			return len(list) < limit
		})
	}
	return list
}

// insert stores a new placement and returns the one that it replaces, or nil.
func (s *State) insert(r *record) (replaced *record) {
	// Decoded strings would pin their whole log entry or snapshot block.
	r.stream = Stream{intern(r.stream.VHost), intern(r.stream.App), strings.Clone(r.stream.Name)}
	return s.put(r)
}

// update stores a modified copy of r and returns it.
func (s *State) update(r *record, modify func(*record)) *record {
	next := *r
	modify(&next)
	s.put(&next)
	return &next
}

func (s *State) put(r *record) (replaced *record) {
	replaced, _ = s.byStream.Set(r)
	if replaced != nil {
		s.unindex(replaced)
		if replaced.origin.originIndex != r.origin.originIndex {
			replaced.origin.records.Delete(replaced)
		}
	}
	r.origin.records.Set(r)
	for _, c := range r.origin.copies {
		s.findOrigin(c.Origin).placed.records.Set(r)
		s.withCopies.Set(r)
		s.copies++
	}
	if r.idleSince != 0 {
		s.byExpiry.Set(r)
	}
	s.perVHost[r.stream.VHost]++
	for _, h := range r.holders {
		s.perHolder[h]++
	}
	return replaced
}

func (s *State) remove(r *record) {
	s.byStream.Delete(r)
	r.origin.records.Delete(r)
	s.unindex(r)
}

func (s *State) unindex(r *record) {
	for _, c := range r.origin.copies {
		s.findOrigin(c.Origin).placed.records.Delete(r)
		s.withCopies.Delete(r)
		s.copies--
	}
	if r.idleSince != 0 {
		s.byExpiry.Delete(r)
	}
	decrement(s.perVHost, r.stream.VHost)
	for _, h := range r.holders {
		decrement(s.perHolder, h)
	}
}

func decrement[K comparable](counts map[K]int, key K) {
	counts[key]--
	if counts[key] == 0 {
		delete(counts, key)
	}
}

// putOrigin adds or replaces an origin. Its placements stay.
func (s *State) putOrigin(o Origin) {
	entry := newOriginEntry(o)
	i, known := s.searchOrigin(o.ID)
	if known {
		entry.placed = s.origins[i].placed
		s.origins = slices.Clone(s.origins)
		s.origins[i] = entry
		return
	}
	s.origins = slices.Concat(s.origins[:i], []*originEntry{entry}, s.origins[i:])
}
