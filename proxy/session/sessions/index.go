package sessions

import (
	"maps"
	"slices"

	"srsx/lb"
	"srsx/proxy/gate/identify"
)

// index finds sessions by a stream. It has no empty set.
type index map[lb.Stream]map[uint64]*Entry

func (x index) add(key lb.Stream, e *Entry) {
	if x[key] == nil {
		x[key] = make(map[uint64]*Entry)
	}

	x[key][e.ID] = e
}

func (x index) remove(key lb.Stream, e *Entry) {
	delete(x[key], e.ID)

	if len(x[key]) == 0 {
		delete(x, key)
	}
}

// updateIndexes calls change for each place of a session. The caller holds t.mu.
func (t *Table) updateIndexes(e *Entry, change func(index, lb.Stream, *Entry)) {
	req := &e.Request
	change(t.byStream, req.Stream, e)

	switch {
	case req.Publish:
		change(t.senders, req.Stream, e)
	case !req.Kind.IsPolled():
		for _, reading := range e.Readings() {
			change(t.byName, nameOf(reading), e)
		}
	}
}

// nameOf is the same for all spellings of a stream, in any vhost.
func nameOf(s lb.Stream) lb.Stream {
	s = identify.Canonical(s)
	s.VHost = ""

	return s
}

func (t *Table) find(in index, key lb.Stream) []*Entry {
	t.mu.Lock()
	defer t.mu.Unlock()

	return slices.Collect(maps.Values(in[key]))
}

// OfStream returns the open sessions of a stream in no order.
func (t *Table) OfStream(s lb.Stream) []*Entry { return t.find(t.byStream, s) }

// Publishers returns those of them that publish.
func (t *Table) Publishers(s lb.Stream) []*Entry { return t.find(t.senders, s) }

// ViewersNear returns the connected players that an origin may take for those of a stream: by another spelling, or in
// another vhost.
func (t *Table) ViewersNear(s lb.Stream) []*Entry { return t.find(t.byName, nameOf(s)) }

// Published returns the streams that have a publisher here, in no order.
func (t *Table) Published() []lb.Stream {
	t.mu.Lock()
	defer t.mu.Unlock()

	return slices.Collect(maps.Keys(t.senders))
}
