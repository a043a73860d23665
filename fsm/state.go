package fsm

import (
	"errors"
	"slices"
	"strings"

	"github.com/tidwall/btree"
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

// State is the replicated state: origins and placements. It must not be read
// during Apply; concurrent readers use a [Snapshot].
//
// A command's effect depends only on the state and the command. Anything that
// peers may configure differently, such as limits, is checked by the proposer.
type State struct {
	view

	// Secondary indexes, along with each origin's originIndex. Snapshots omit them.
	byExpiry  *btree.BTreeG[*record] // idle placements only
	perVHost  map[string]int
	perHolder map[Holder]int

	changes []Change // of the entry being applied
}

// NewState returns an empty state.
func NewState() *State {
	return &State{
		view:      view{byStream: newTree(lessByStream)},
		byExpiry:  newTree(lessByExpiry),
		perVHost:  make(map[string]int),
		perHolder: make(map[Holder]int),
	}
}

// SkipTo numbers later commands above n. A log that can lose its tail uses it to
// keep new generations above the lost ones.
func (s *State) SkipTo(n uint64) { s.sequence = max(s.sequence, n) }

// LenIn returns the number of placements in a vhost.
func (s *State) LenIn(vhost string) int { return s.perVHost[vhost] }

// StreamsOn returns the number of placements on an origin.
func (s *State) StreamsOn(id OriginID) int {
	if o := s.findOrigin(id); o != nil {
		return o.placed.records.Len()
	}
	return 0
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
	if replaced, _ = s.byStream.Set(r); replaced != nil {
		s.unindex(replaced)
		if replaced.origin != r.origin {
			replaced.origin.records.Delete(replaced)
		}
	}
	r.origin.records.Set(r)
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
	if r.idleSince != 0 {
		s.byExpiry.Delete(r)
	}
	decrement(s.perVHost, r.stream.VHost)
	for _, h := range r.holders {
		decrement(s.perHolder, h)
	}
}

func decrement[K comparable](counts map[K]int, key K) {
	if counts[key]--; counts[key] == 0 {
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
