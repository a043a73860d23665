package fsm

import "encoding/binary"

// writeCopies encodes the copies of the placements that have any, ordered by stream:
//
//	stream
//	unpublished at  varint, Unix ms
//	count           uvarint
//	each copy       origin, state, replaces, since
func (s *Snapshot) writeCopies(bw *blockWriter) {
	for r := range s.byStream.Scan {
		if len(r.origin.copies) == 0 {
			continue
		}
		b := binary.AppendVarint(appendStream(bw.payload, r.stream), r.origin.unpublishedAt)
		b = binary.AppendUvarint(b, uint64(len(r.origin.copies)))
		for _, c := range r.origin.copies {
			b = append(appendText(b, string(c.Origin)), byte(c.State))
			b = appendTime(appendText(b, string(c.Replaces)), c.Since)
		}
		bw.payload = b
		bw.endEntry(blockCopies)
	}
	bw.flush(blockCopies)
}

// readCopies decodes the copies of one placement.
func (s *State) readCopies(r *reader) {
	placed := s.find(r.stream())
	unpublishedAt := r.millis()
	if placed == nil || len(placed.origin.copies) > 0 {
		r.fail("copies without a placement")
		return
	}
	set := placed.roles()
	for range r.count("count of copies") {
		c := Copy{
			Origin: OriginID(r.stringCopy()), State: CopyState(r.below(uint64(Joining)+1, "state")),
			Replaces: OriginID(r.stringCopy()), Since: r.time(),
		}
		if c.State == Absent || c.Replaces == c.Origin || s.findOrigin(c.Origin) == nil || set.of(c.Origin) != Absent {
			r.fail("invalid copy")
			return
		}
		set = append(set, c)
	}
	s.update(placed, func(r *record) { r.origin = r.origin.with(set[1:], unpublishedAt) })
}
