package fsm

// MergeLive prepares s, a restored backup, to replace live, the state of a running
// cluster, without cutting or misrouting a session (ADR 0030).
//
// The cluster's identity and origins stay as they are, except for weights. Origins
// that only the backup has are added. All placements become orphans until peers
// reclaim them. Generations continue above both states. Copies and evacuations are work in
// progress, so those of live continue and those of the backup end. Of each item, the newer write stays.
func (s *State) MergeLive(live *State) {
	if c, founded := live.Cluster(); founded {
		s.cluster = c
	}
	s.sequence = max(s.sequence, live.sequence)
	s.now = max(s.now, live.now)
	for item := range live.tables.All() {
		s.tables.Merge(item)
	}
	s.dropWorkInProgress()
	for _, o := range live.origins {
		s.mergeLiveOrigin(o.Origin)
	}
	for _, r := range sortByGeneration(s.byStream.Scan) {
		// Peers correct only placements older than their own. One from another
		// cluster's backup may look newer, so it is corrected here.
		if l := live.find(r.stream); l != nil && l.idleSince == 0 && l.generation <= r.generation && l.origin.id != r.origin.id {
			s.sequence++
			r = s.newRecord(r.stream, s.findOrigin(l.origin.id))
		}
		s.update(r, func(r *record) {
			r.setIdle(s.now)
			r.orphaned = true
			r.publishing = false
		})
	}
	for l := range live.withCopies.Scan {
		s.sequence++ // another cluster's backup may use the same generation
		s.update(l, func(r *record) {
			r.origin = s.findOrigin(l.origin.id).placed.with(l.origin.copies, l.origin.unpublishedAt)
			r.generation = s.sequence
		})
	}
}

func (s *State) dropWorkInProgress() {
	for _, r := range sortByGeneration(s.withCopies.Scan) {
		s.update(r, func(r *record) { r.origin = &r.origin.alone })
	}
	for _, o := range s.Origins() {
		if o.Evacuating {
			o.Evacuating = false
			s.putOrigin(o)
		}
	}
}

// mergeLiveOrigin stores o with the backup's weight. It drops the backup's
// placements if the origin has restarted since.
func (s *State) mergeLiveOrigin(o Origin) {
	if saved := s.findOrigin(o.ID); saved != nil {
		o.Weight = saved.Weight
		o.WeightPinned = saved.WeightPinned
		if o.Incarnation != saved.Incarnation {
			for _, r := range saved.placed.oldestFirst() {
				s.remove(r)
			}
		}
	}
	s.putOrigin(o)
}
