package fsm

import "encoding/binary"

// writeRows encodes the placements, ordered by generation. Each row is:
//
//	generation  uvarint, delta to the previous row
//	placed at   varint, Unix ms, delta to the previous row
//	path        shared: vhost, app
//	origin      uvarint, position among the origins
//	holder set  shared: count, then each holder (shared: peer, epoch);
//	            if empty: idle since, orphaned
//	publishing  1 byte
//	name
//
// A shared value is a uvarint that numbers the values in order of first use. On
// first use the value itself follows.
func (s *Snapshot) writeRows(bw *blockWriter) {
	w := rowWriter{paths: dictionary[Stream]{}, holderSets: dictionary[string]{}, holders: dictionary[Holder]{}}
	previous := &record{}
	for _, r := range sortByGeneration(s.byStream.Scan) {
		origin, _ := s.searchOrigin(r.origin.id)
		b := binary.AppendUvarint(bw.payload, r.generation-previous.generation)
		b = binary.AppendVarint(b, r.placedAt-previous.placedAt)
		b = w.appendPath(b, r.stream)
		b = binary.AppendUvarint(b, uint64(origin))
		b = w.appendHolderSet(b, r)
		bw.payload = appendText(append(b, boolByte(r.publishing)), r.stream.Name)
		bw.endEntry(blockPlacements)
		previous = r
	}
}

// dictionary numbers values in order of first use.
type dictionary[T comparable] map[T]uint64

func (d dictionary[T]) number(v T) (n uint64, isNew bool) {
	n, known := d[v]
	if !known {
		n = uint64(len(d))
		d[v] = n
	}
	return n, !known
}

type rowWriter struct {
	paths      dictionary[Stream] // without names
	holderSets dictionary[string]
	holders    dictionary[Holder]
	key        []byte // reused for keys of holderSets
}

func (w *rowWriter) appendPath(b []byte, s Stream) []byte {
	n, isNew := w.paths.number(Stream{VHost: s.VHost, App: s.App})
	b = binary.AppendUvarint(b, n)
	if isNew {
		b = appendText(appendText(b, s.VHost), s.App)
	}
	return b
}

func (w *rowWriter) appendHolderSet(b []byte, r *record) []byte {
	w.key = appendIdle(w.key[:0], r)
	for _, h := range r.holders {
		w.key = appendHolder(w.key, h)
	}
	if n, known := w.holderSets[string(w.key)]; known { // does not allocate the key
		return binary.AppendUvarint(b, n)
	}
	set, _ := w.holderSets.number(string(w.key))
	b = binary.AppendUvarint(binary.AppendUvarint(b, set), uint64(len(r.holders)))
	for _, h := range r.holders {
		n, isNew := w.holders.number(h)
		b = binary.AppendUvarint(b, n)
		if isNew {
			b = appendHolder(b, h)
		}
	}
	if len(r.holders) == 0 {
		b = appendIdle(b, r)
	}
	return b
}

func appendIdle(b []byte, r *record) []byte {
	return append(binary.AppendVarint(b, r.idleSince), boolByte(r.orphaned))
}

// rowReader decodes the output of writeRows.
type rowReader struct {
	generation uint64 // of the previous row
	placedAt   int64
	paths      []Stream
	holderSets []record // only holders, idleSince and orphaned
	holders    []Holder
}

func (rr *rowReader) read(r *reader, s *State) {
	previous := rr.generation
	rr.generation += r.uvarint()
	rr.placedAt += r.varint()
	stream := readShared(r, &rr.paths, "path", (*reader).path)
	origin := r.below(uint64(len(s.origins)), "origin")
	row := readShared(r, &rr.holderSets, "holders", rr.readHolderSet)
	row.publishing = r.bool()
	stream.Name = r.string()
	switch {
	case r.err != nil:
	case rr.generation <= previous || rr.generation > s.sequence:
		r.fail("generation out of order")
	case rr.placedAt < 0 || rr.placedAt > maxMillis:
		r.fail("time out of range")
	case stream.tooLong():
		r.fail("name too long")
	default:
		row.stream = stream
		row.origin = &s.origins[origin].placed.alone
		row.generation = rr.generation
		row.placedAt = rr.placedAt
		if s.insert(&row) != nil {
			r.fail("stream placed twice")
		}
	}
}

func (rr *rowReader) readHolderSet(r *reader) (set record) {
	for n := r.count("count of holders"); n > 0 && r.err == nil; n-- {
		h := readShared(r, &rr.holders, "holder", (*reader).holder)
		if last := len(set.holders) - 1; last >= 0 && set.holders[last].compare(h) >= 0 {
			r.fail("holders out of order")
		}
		set.holders = append(set.holders, Holder{intern(h.Peer), h.Epoch})
	}
	if len(set.holders) == 0 {
		set.idleSince = r.varint()
		set.orphaned = r.bool()
		if set.idleSince < 1 || set.idleSince > maxMillis {
			r.fail("time out of range")
		}
	}
	return set
}

// readShared reads the number of a shared value and, on first use, the value.
func readShared[T any](r *reader, seen *[]T, what string, read func(*reader) T) T {
	n := r.below(uint64(len(*seen))+1, what)
	if n == uint64(len(*seen)) {
		*seen = append(*seen, read(r))
	}
	return (*seen)[n]
}
