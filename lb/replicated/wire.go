package replicated

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"srsx/fsm"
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
	b = binary.AppendUvarint(b, uint64(len(q.wants)))
	for i, w := range q.wants {
		b = append(b, byte(w.Protocol))
		b = binary.AppendUvarint(b, uint64(len(w.Avoid)))
		for _, id := range w.Avoid {
			b = appendText(b, string(id))
		}

		places[i] = fsm.Place{Stream: w.Stream, Holder: q.holder, Publish: w.Publish}
	}

	return fsm.AppendBatch(b, fsm.FirstVersion, time.Time{}, places), nil
}

func (q *placeRequest) UnmarshalBinary(b []byte) error {
	r := reader{b: b}
	count := r.count(maxBatch)
	q.wants = make([]lb.Want, count)
	for i := range q.wants {
		q.wants[i].Protocol = lb.Protocol(r.byte())
		for range r.count(len(r.b)) {
			q.wants[i].Avoid = append(q.wants[i].Avoid, lb.OriginID(r.text()))
		}
	}

	if r.bad {
		return group.ErrMalformed
	}

	_, places, err := fsm.DecodeBatch(r.b)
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
	b = binary.AppendUvarint(b, a.index)
	for _, p := range a.results {
		if p.err != nil {
			b = appendText(append(b, codeOf(p.err)), p.err.Error())
			continue
		}

		created := byte(0)
		if p.created {
			created = 1
		}

		b = binary.AppendUvarint(append(b, 0, created), p.generation)
	}

	return b, nil
}

func (a *placeReply) UnmarshalBinary(b []byte) error {
	r := reader{b: b}
	a.index = r.uint()

	for len(r.b) > 0 && len(a.results) < maxBatch {
		var p placeResult
		if code := r.byte(); code != 0 {
			p.err = &codedError{Code: code, Text: r.text()}
		} else {
			p.created = r.byte() == 1
			p.generation = r.uint()
		}

		a.results = append(a.results, p)
	}

	if r.bad || len(r.b) > 0 {
		return group.ErrMalformed
	}

	return nil
}

func appendText(b []byte, s string) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}

// reader decodes a message. After an error it sets bad and returns zeros.
type reader struct {
	b   []byte
	bad bool
}

func (r *reader) byte() byte {
	if len(r.b) == 0 {
		r.bad = true
		return 0
	}

	x := r.b[0]
	r.b = r.b[1:]
	return x
}

func (r *reader) uint() uint64 {
	x, n := binary.Uvarint(r.b)
	if n <= 0 {
		r.b = nil
		r.bad = true
		return 0
	}

	r.b = r.b[n:]
	return x
}

func (r *reader) count(limit int) int {
	n := r.uint()
	if n > uint64(limit) {
		r.b = nil
		r.bad = true
		return 0
	}

	return int(n)
}

func (r *reader) text() string {
	n := r.count(len(r.b))
	if n > len(r.b) {
		r.bad = true
		return ""
	}

	s := string(r.b[:n])
	r.b = r.b[n:]
	return s
}
