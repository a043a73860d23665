package fsm

import (
	"encoding/binary"
	"fmt"
	"hash/fnv"
	"io"
)

// SnapshotVersion is the format in which snapshots are written; all older ones are still read. It has the number
// of the batch version that introduced it, so there is no version 2.
const SnapshotVersion = tablesVersion

// The block types, in file order.
const (
	blockHead       = 'h'
	blockOrigins    = 'o' // ordered by id
	blockPlacements = 'p' // ordered by generation
	blockCopies     = 'c' // ordered by stream; from copiesVersion on
	blockItems      = 'i' // from tablesVersion on
	blockEnd        = 'e' // totals for the reader to verify
)

// Snapshot is an immutable copy of a state. Any number of goroutines may read it
// while the state changes.
type Snapshot struct{ view }

// Snapshot copies the state in constant time. The two share the B-tree's nodes
// until the state modifies them. It must not run concurrently with itself.
func (s *State) Snapshot() *Snapshot {
	snapshot := &Snapshot{view: s.view}
	snapshot.byStream = copyTree(s.byStream)
	snapshot.tables = s.tables.Copy()
	return snapshot
}

// Hash returns a digest that is equal for equal states on any peer.
func (v *view) Hash() uint64 {
	h := fnv.New64a()
	_, _ = (&Snapshot{view: *v}).WriteTo(h) // a hash never fails
	return h.Sum64()
}

// WriteTo encodes the snapshot. Equal states give equal bytes. The blocks contain:
//
//	head        index, sequence, now; founded, id, secret
//	origins     registration; state, weight pinned; drain until, up since; evacuating (version 3)
//	placements  see writeRows
//	copies      see writeCopies (version 3)
//	items       table, key, value, revision (version 4)
//	end         origins, placements, index, sequence
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	bw := newBlockWriter(w)
	bw.payload = s.appendHead(bw.payload)
	bw.flush(blockHead)
	for _, o := range s.origins {
		bw.payload = append(appendOrigin(bw.payload, &o.Origin), boolByte(o.Evacuating))
		bw.endEntry(blockOrigins)
	}
	bw.flush(blockOrigins)
	s.writeRows(bw)
	bw.flush(blockPlacements)
	s.writeCopies(bw)
	s.writeItems(bw)
	for _, n := range s.totals() {
		bw.payload = binary.AppendUvarint(bw.payload, n)
	}
	bw.flush(blockEnd)
	if bw.err != nil {
		return bw.written, fmt.Errorf("write snapshot: %w", bw.err)
	}
	return bw.written, nil
}

func (v *view) totals() [4]uint64 {
	return [4]uint64{uint64(len(v.origins)), uint64(v.Len()), v.index, v.sequence}
}

func (s *Snapshot) appendHead(b []byte) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, s.index), s.sequence)
	b = binary.AppendVarint(b, s.now)
	b = append(b, boolByte(s.cluster.ID != ""))
	if s.cluster.ID != "" {
		b = Found(s.cluster).appendTo(b)
	}
	return b
}

func appendOrigin(b []byte, o *Origin) []byte {
	b = append(appendRegistration(b, *o), byte(o.State), boolByte(o.WeightPinned))
	return appendTime(appendTime(b, o.DrainUntil), o.UpSince)
}

func (r *reader) origin() Origin {
	o := readRegistration(r)
	o.State = OriginState(r.below(uint64(Draining)+1, "state"))
	o.WeightPinned = r.bool()
	o.DrainUntil = r.time()
	o.UpSince = r.time()
	return o
}

// Restore decodes a snapshot. Errors in the data match ErrVersion or ErrCorrupt.
func Restore(r io.Reader) (*State, error) {
	s, err := restore(r)
	if err != nil {
		return nil, fmt.Errorf("restore snapshot: %w", err)
	}
	return s, nil
}

func restore(from io.Reader) (*State, error) {
	br := &blockReader{r: from}
	version, err := br.open()
	switch {
	case err != nil:
		return nil, err
	case version > SnapshotVersion:
		return nil, fmt.Errorf("version %d: %w", version, ErrVersion)
	case version != firstVersion && version < copiesVersion:
		return nil, fmt.Errorf("%w: version %d", ErrCorrupt, version)
	}
	s := NewState()
	var rows rowReader
	for previous := byte(0); previous != blockEnd; {
		kind, payload, err := br.next()
		if err != nil {
			return nil, err
		}
		r := &reader{text: payload}
		beforePlacements := previous == blockHead || previous == blockOrigins
		switch {
		case kind == blockHead && previous == 0:
			s.readHead(r)
		case kind == blockOrigins && beforePlacements:
			s.readOrigins(r, version)
		case kind == blockPlacements && previous != 0:
			for r.text != "" {
				rows.read(r, s)
			}
		case kind == blockCopies && version >= copiesVersion:
			for r.text != "" {
				s.readCopies(r)
			}
		case kind == blockItems && version >= tablesVersion && previous != 0:
			s.readItems(r)
		case kind == blockEnd && previous != 0:
			s.checkTotals(r)
		default:
			r.fail("out of place")
		}
		if err := r.end(); err != nil {
			return nil, fmt.Errorf("block %q: %w", kind, err)
		}
		previous = kind
	}
	return s, br.expectEOF()
}

func (s *State) readHead(r *reader) {
	s.index = r.uvarint()
	s.sequence = r.uvarint()
	s.now = r.millis()
	if !r.bool() {
		return
	}
	s.cluster = Cluster(readFound(r))
	if s.cluster.ID == "" {
		r.fail("cluster without id")
	}
}

func (s *State) readOrigins(r *reader, version uint8) {
	for r.text != "" {
		o := r.origin()
		o.Evacuating = version >= copiesVersion && r.bool()
		if n := len(s.origins); n > 0 && s.origins[n-1].ID >= o.ID {
			r.fail("origins out of order")
		}
		s.origins = append(s.origins, newOriginEntry(o)) // no snapshot shares the list yet
	}
}

func (s *State) checkTotals(r *reader) {
	for i, n := range s.totals() {
		if want := r.uvarint(); want != n {
			r.fail(fmt.Sprintf("total %d is %d, expected %d", i, n, want))
		}
	}
}
