package replicated

// tally is a set whose members each belong to one group, and that knows the size of each group.
type tally[Member, Group comparable] struct {
	groupOf map[Member]Group
	sizes   map[Group]int
}

func newTally[Member, Group comparable]() tally[Member, Group] {
	return tally[Member, Group]{make(map[Member]Group), make(map[Group]int)}
}

// put adds a member, or changes its group.
func (t tally[Member, Group]) put(m Member, g Group) {
	t.remove(m)
	t.groupOf[m] = g
	t.sizes[g]++
}

func (t tally[Member, Group]) remove(m Member) (wasMember bool) {
	g, wasMember := t.groupOf[m]
	if wasMember {
		delete(t.groupOf, m)
		decrement(t.sizes, g)
	}

	return wasMember
}
