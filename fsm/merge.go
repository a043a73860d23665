package fsm

import "slices"

// ImportCommands returns the commands that import into s what only other has: origins, newer incarnations,
// newer items and held placements. Imported placements are orphans, and are imported again after half of
// OrphanAfter. A stream that is held in s stays on its origin; conflicts counts those that other
// holds on a different one. They import no copy or evacuation, so all releases read them unless other has items.
func (s *State) ImportCommands(other *State) (commands []Command, conflicts int) {
	var settings []Command // last, because a draining origin refuses streams
	for _, o := range other.Origins() {
		mine, known := s.Origin(o.ID)
		newer := mine.Incarnation != o.Incarnation && o.UpSince.After(mine.UpSince)
		if known && !newer {
			continue
		}
		commands = append(commands, PutOrigin{o})
		if !known {
			settings = append(settings, o.settings(&Origin{}, &Origin{})...)
		}
		if !known && o.State == Down {
			settings = append(settings, SetUp{ID: o.ID, Incarnation: o.Incarnation, Reason: "down where it was learnt of"})
		}
	}
	var held []Placement
	for p := range other.Placements() {
		mine, placed := s.Placement(p.Stream)
		elsewhere := placed && mine.Origin != p.Origin
		switch {
		case len(p.Holders) == 0:
		case len(mine.Holders) > 0 && elsewhere:
			conflicts++
		case len(mine.Holders) > 0:
		case mine.Orphaned && !elsewhere && s.Now().Sub(mine.IdleSince) < OrphanAfter/2:
		default:
			held = append(held, p)
		}
	}
	return slices.Concat(s.tables.MergeCommands(other.tables), commands, s.importPlacements(held), settings), conflicts
}

// RecoveryCommands returns the commands that repair s after its log lost entries. before is the state before
// the loss; from lists the origins at the point where the log resumed. Operator settings and a
// cluster identity that s got since then are preserved.
func (s *State) RecoveryCommands(before *State, from []Origin) []Command {
	var commands []Command
	if c, founded := before.Cluster(); founded {
		commands = append(commands, Found(c))
	}
	var settings []Command // last, as in Missing; only Ready must come first
	for _, o := range before.Origins() {
		now, known := s.Origin(o.ID)
		if !known {
			continue
		}
		var then Origin
		if i := slices.IndexFunc(from, func(f Origin) bool { return f.ID == o.ID }); i >= 0 {
			then = from[i]
		}
		for _, c := range o.settings(&now, &then) {
			if _, ready := c.(Ready); ready {
				commands = append(commands, c)
			} else {
				settings = append(settings, c)
			}
		}
	}
	missing, _ := s.ImportCommands(before)
	commands = slices.Concat(commands, missing, settings)
	for i, c := range commands {
		if drain, ok := c.(Drain); ok && before.findOrigin(drain.ID).Evacuating {
			commands[i] = Evacuate(drain)
		}
	}
	return commands
}

// Accepts reports whether a stream may be placed on an incarnation of an origin now.
func (s *State) Accepts(id OriginID, inc Incarnation) bool {
	_, err := s.usable(id, inc)
	return err == nil
}

// importPlacements returns the commands that copy placements as orphans: a temporary holder places
// them and is then declared lost.
func (s *State) importPlacements(held []Placement) (commands []Command) {
	importer := Holder{Peer: "migration"}
	for _, p := range held {
		if mine, placed := s.Placement(p.Stream); placed && mine.Origin != p.Origin {
			commands = append(commands, Move{Stream: p.Stream, To: p.Origin, Incarnation: p.Incarnation})
		}
		commands = append(commands, Place{Stream: p.Stream, Origin: p.Origin, Incarnation: p.Incarnation, Holder: importer})
	}
	if len(commands) > 0 {
		commands = append(commands, PeerGone{importer})
	}
	return commands
}

// settings returns the commands that give the origin now the weight and drain of o. It skips
// settings that were changed between then and now.
func (o *Origin) settings(now, then *Origin) (commands []Command) {
	if o.WeightPinned && !o.samePinnedWeight(now) && now.samePinnedWeight(then) {
		commands = append(commands, Weigh{ID: o.ID, Weight: o.Weight})
	}
	switch {
	case o.DrainUntil.Equal(now.DrainUntil) || !now.DrainUntil.Equal(then.DrainUntil):
	case o.DrainUntil.IsZero():
		commands = append(commands, Ready{ID: o.ID})
	case o.DrainUntil.Equal(forever):
		commands = append(commands, Drain{ID: o.ID})
	default:
		commands = append(commands, Drain{ID: o.ID, Until: o.DrainUntil})
	}
	return commands
}

// samePinnedWeight reports whether both have the same pinned weight, or neither has one.
func (o *Origin) samePinnedWeight(other *Origin) bool {
	if o.WeightPinned && other.WeightPinned {
		return o.Weight == other.Weight
	}
	return o.WeightPinned == other.WeightPinned
}
