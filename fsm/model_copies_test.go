package fsm

import (
	"errors"
	"slices"
	"time"

	"pgregory.net/rapid"
)

func takesNoMore(err error) bool { return errors.Is(err, ErrDraining) || errors.Is(err, ErrFull) }

func (m *model) copyOf(s Stream, id OriginID) Copy {
	for _, c := range m.placed[s].Copies {
		if c.Origin == id {
			return c
		}
	}
	return Copy{}
}

// swapCopy replaces the copy on an origin by another, or by none.
func (m *model) swapCopy(s Stream, id OriginID, by ...Copy) {
	p := m.placed[s]
	p.Copies = nil
	for _, c := range m.placed[s].Copies {
		if c.Origin == id {
			p.Copies = append(p.Copies, by...)
		} else {
			p.Copies = append(p.Copies, c)
		}
	}
	m.placed[s] = p
}

// promote makes a copy the primary, and the primary a leaving copy.
func (m *model) promote(s Stream, id OriginID) {
	m.swapCopy(s, id, Copy{Origin: m.placed[s].Origin, State: Leaving, Since: m.now})
	p := m.placed[s]
	p.Origin = id
	p.Incarnation = m.origins[id].Incarnation
	m.placed[s] = p
}

func (m *model) start(s Stream, id, replaces OriginID) {
	if replaces == m.placed[s].Origin {
		m.promote(s, id)
		return
	}
	m.swapCopy(s, id, Copy{Origin: id, State: Live, Since: m.now})
	m.swapCopy(s, replaces, Copy{Origin: replaces, State: Leaving, Since: m.now})
}

func (m *model) dropCopy(s Stream, id OriginID) {
	for _, state := range []CopyState{Live, Leaving, Joining} {
		for _, c := range m.placed[s].Copies {
			if c.State == state && m.placed[s].Origin == id {
				m.promote(s, c.Origin)
			}
		}
	}
	for _, c := range m.placed[s].Copies {
		if c.Origin == id {
			m.swapCopy(s, id)
		} else if c.Replaces == id {
			m.swapCopy(s, c.Origin, Copy{Origin: c.Origin, State: c.State, Since: c.Since})
		}
	}
}

func (m *model) dropCopiesOn(id OriginID) {
	for s := range m.placed {
		m.dropCopy(s, id)
	}
}

func (m *model) addCopy(c AddCopy) error {
	p, ok := m.placed[c.Stream]
	was := p.StateOn(c.To)
	moves := c.To != c.Replaces && p.StateOn(c.Replaces) == Live
	switch {
	case !ok || p.Generation != c.Generation:
		return ErrStale
	case was == Live && !moves:
		return nil
	case c.Replaces != "" && !moves, c.Replaces == "" && !p.Publishing, m.origins[p.Origin].State == Down:
		return ErrStale
	case was == Absent && m.usable(c.To, c.Incarnation) != nil:
		return m.usable(c.To, c.Incarnation)
	}
	for _, other := range p.Copies {
		if (other.Origin != c.To && other.State == Joining) || (other.Origin == c.To && was == Leaving) {
			m.swapCopy(c.Stream, other.Origin)
		}
	}
	p = m.placed[c.Stream]
	if was == Joining {
		m.swapCopy(c.Stream, c.To, Copy{c.To, Joining, c.Replaces, m.copyOf(c.Stream, c.To).Since})
	} else if was != Live {
		p.Copies = append(slices.Clone(p.Copies), Copy{c.To, Joining, c.Replaces, m.now})
		m.placed[c.Stream] = p
	}
	if was == Live || !p.Publishing {
		m.start(c.Stream, c.To, c.Replaces)
	}
	if !p.Publishing {
		m.dropCopy(c.Stream, c.Replaces)
	}
	return nil
}

func (m *model) unfed(p Placement, now time.Time) bool {
	return !p.Publishing && now.Sub(m.unpublished[p.Stream]) >= UnfedTimeout
}

func (m *model) overdueCopies(p Placement, now time.Time) (overdue []Copy) {
	for _, c := range p.Copies {
		limit, limited := map[CopyState]time.Duration{Joining: JoinTimeout, Leaving: LeaveTimeout}[c.State]
		if (limited && now.Sub(c.Since) >= limit) || m.unfed(p, now) {
			overdue = append(overdue, c)
		}
	}
	return overdue
}

func (m *model) expireCopies(p Placement) error {
	overdue := m.overdueCopies(p, m.now)
	if len(overdue) == 0 {
		return ErrStale
	}
	for _, c := range overdue {
		if m.unfed(p, m.now) && c.Replaces == p.Origin {
			m.promote(p.Stream, c.Origin)
			c.Origin = p.Origin
		}
		m.swapCopy(p.Stream, c.Origin)
	}
	return nil
}

func (m *model) adopt(c Adopt) error {
	if err := m.usable(c.Origin, c.Incarnation); err != nil && !takesNoMore(err) {
		return err
	}
	p := m.placed[c.Stream]
	if p.Publishing && m.origins[p.Origin].State != Down {
		return nil
	}
	if p.Origin != c.Origin {
		m.placed[c.Stream] = Placement{Stream: c.Stream, Origin: c.Origin, Incarnation: c.Incarnation, Generation: m.sequence, PlacedAt: m.now}
	}
	return m.place(Place{Stream: c.Stream, Holder: FoundHolder, Publish: true})
}

// drawCopyCommand prefers the origins that a placement has, so that moves get to their end.
func drawCopyCommand(t *rapid.T, p Placement) Command {
	members := []OriginID{p.Origin, ""}
	for _, c := range p.Copies {
		members = append([]OriginID{c.Origin}, members...)
	}
	member := rapid.SampledFrom(members).Draw(t, "member")
	return rapid.SampledFrom([]Command{
		AddCopy{Stream: p.Stream, Generation: p.Generation, To: drawID(t), Incarnation: drawRun(t), Replaces: member},
		StartCopy{Stream: p.Stream, Generation: p.Generation, Origin: member},
		Place{Stream: p.Stream, Holder: drawHolder(t), Publish: true},
		Expire{Stream: p.Stream, Generation: p.Generation},
		DropCopy{Stream: p.Stream, Generation: p.Generation, Origin: member, Failure: rapid.SampledFrom([]string{"", "lost"}).Draw(t, "failure")},
		Unpublish{Stream: p.Stream, Generation: p.Generation},
	}).Draw(t, "copy command")
}
