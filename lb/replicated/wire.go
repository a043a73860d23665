package replicated

import (
	"errors"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/fsm/wire"
	"srsx/lb"
	"srsx/lb/group"
)

// placeRequest asks the leader for the origins of new streams. It is frequent, and therefore binary.
type placeRequest struct {
	holder fsm.Holder
	wants  []lb.Want
}

type placeReply struct {
	index   uint64        // of a log entry that includes all results
	results []placeResult // one per want
}

// AppendBinary writes the protocol and origins to avoid of each want, then a
// batch of Place commands without origins.
func (q placeRequest) AppendBinary(b []byte) ([]byte, error) {
	const typicalSize = 112 // bytes per want
	places := make([]fsm.Command, len(q.wants))
	b = slices.Grow(b, typicalSize*len(q.wants))
	b = wire.AppendUints(b, uint64(len(q.wants)))
	for i, w := range q.wants {
		b = append(b, byte(w.Protocol))
		b = wire.AppendUints(b, uint64(len(w.Avoid)))
		for _, id := range w.Avoid {
			b = wire.AppendBytes(b, id)
		}

		places[i] = fsm.Place{Stream: w.Stream, Holder: q.holder, Publish: w.Publish}
	}

	return fsm.AppendBatch(b, time.Time{}, places), nil
}

func (q *placeRequest) UnmarshalBinary(b []byte) error {
	r := wire.Reader{Rest: b}
	count := r.UpTo(maxBatch)
	q.wants = make([]lb.Want, count)
	for i := range q.wants {
		q.wants[i].Protocol = lb.Protocol(r.Byte())
		for range r.Count() {
			q.wants[i].Avoid = append(q.wants[i].Avoid, lb.OriginID(r.Text()))
		}
	}

	if r.Failed {
		return group.ErrMalformed
	}

	_, places, err := fsm.DecodeBatch(r.Rest)
	if err != nil || len(places) != count {
		return errors.Join(group.ErrMalformed, err)
	}

	for i, c := range places {
		place, ok := c.(fsm.Place)
		if !ok {
			return group.ErrMalformed
		}

		q.holder = place.Holder
		q.wants[i].Stream = place.Stream
		q.wants[i].Publish = place.Publish
	}

	return nil
}

// AppendBinary writes the index, then an error code per want. Code 0 is followed by the created flag and
// the generation, any other by the error text.
func (a placeReply) AppendBinary(b []byte) ([]byte, error) {
	b = wire.AppendUints(b, a.index)
	for _, p := range a.results {
		if p.err != nil {
			b = wire.AppendBytes(append(b, codeOf(p.err)), p.err.Error())
			continue
		}

		created := byte(0)
		if p.created {
			created = 1
		}

		b = wire.AppendUints(append(b, 0, created), p.generation)
	}

	return b, nil
}

func (a *placeReply) UnmarshalBinary(b []byte) error {
	r := wire.Reader{Rest: b}
	a.index = r.Uint()

	for len(r.Rest) > 0 && len(a.results) < maxBatch {
		var p placeResult
		if code := r.Byte(); code != 0 {
			p.err = &codedError{Code: code, Text: r.Text()}
		} else {
			p.created = r.Byte() == 1
			p.generation = r.Uint()
		}

		a.results = append(a.results, p)
	}

	if r.End() != nil {
		return group.ErrMalformed
	}

	return nil
}
