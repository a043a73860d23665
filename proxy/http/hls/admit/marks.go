package admit

// Viewers behind one address have separate sessions as far as their requests tell them apart: by the
// viewer's id, by the user agent, and by the id of a playback, which Apple's players and some origins make.
// None of these is proof of anything, so they decide only which session counts a request.
//
// Only a viewer with an id gets links that carry it. The links of all others stay the same for
// everyone, so that caches can share segments. A segment that could be for several viewers counts for the
// one that has loaded its playlist last.

// maxViewersPerAddress bounds the sessions of one address and stream. Further viewers share them.
const maxViewersPerAddress = 1024

// Marks are the hashes of what tells viewers apart. Zero means that the request has no such value.
type Marks struct {
	ID       uint64
	Agent    uint32
	Playback uint32
	Key      uint64 // of a stream key or preview, so that its revocation ends this viewer's session and no other
}

// Visitor says which session at an address a request belongs to. The zero value takes any.
type Visitor struct {
	Marks

	MayOpen     bool // a further session, if none has its marks
	IsPlaylist  bool
	FollowsLink bool // so it does not start a playback
}

// fit returns how well a session fits, from 0 for not at all. The caller holds Table.mu.
func (v Visitor) fit(s *Session) int {
	switch {
	case !v.MayOpen:
		return v.likeness(s)
	case s.marks.ID != v.ID, s.marks.Agent != v.Agent:
		return 0
	case v.IsPlaylist && s.marks.Key != v.Key:
		return 0
	case v.Playback == 0 && v.FollowsLink:
		return v.likeness(s)
	case s.marks.Playback == v.Playback:
		return 2
	case s.marks.Playback == 0 && s.isOpened(): // the origin has named the playback in its first answer
		return 1
	default:
		return 0
	}
}

// likeness ranks the sessions for a request that must take one of them. It is at least 1.
func (v Visitor) likeness(s *Session) int {
	rank := 1
	if s.isOpened() { // one that is still opening may be refused
		rank += 8
	}
	if s.marks.ID == v.ID {
		rank += 4
	}

	if s.marks.Agent == v.Agent {
		rank += 2
	}
	if v.Playback != 0 && s.marks.Playback == v.Playback {
		rank++
	}
	return rank
}

// choose returns the session in a list that fits best, the earlier of equals. nil means that the visitor
// needs a new one.
func (v Visitor) choose(list []*Session) (best *Session) {
	bestFit := 0
	for _, s := range list {
		fit := v.fit(s)
		if fit > bestFit {
			best = s
			bestFit = fit
		}
	}

	if best == nil && len(list) >= maxViewersPerAddress {
		return Visitor{Marks: v.Marks}.choose(list)
	}
	return best
}
