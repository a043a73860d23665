package replicated

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"srsx/fsm"
	"srsx/lb"
)

// The first byte of a request to the leader. Placement requests are frequent and binary. The others
// are JSON, so their field names must not change.
const (
	requestPlace    = 1
	requestExplain  = 2
	requestRegister = 3
	requestReport   = 4
	requestPlan     = 5
	requestEndings  = 6
	requestMoves    = 7

	requestUsage     = 16
	requestFixed     = 17
	requestCapacity  = 18
	requestRebalance = 19
	requestProgress  = 20
)

// errMalformed means that a request or reply cannot be decoded. Released peers
// match its text.
var errMalformed = errors.New("question between peers is malformed")

// call sends a JSON request to the leader.
func call(ctx context.Context, node Node, kind byte, request, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("ask leader: %w", err)
	}

	encoded, err := node.Ask(ctx, append([]byte{kind}, body...))
	if err != nil {
		return undecided(err)
	}

	if err := json.Unmarshal(encoded, reply); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}

	return nil
}

// appendWants encodes a placement request: the protocol and origins to avoid of each want, then a
// batch of Place commands without origins.
func appendWants(b []byte, holder fsm.Holder, wants []lb.Want) []byte {
	const typicalSize = 112 // bytes per want
	places := make([]fsm.Command, len(wants))
	b = slices.Grow(b, typicalSize*len(wants))
	b = binary.AppendUvarint(b, uint64(len(wants)))
	for i, w := range wants {
		b = append(b, byte(w.Protocol))
		b = binary.AppendUvarint(b, uint64(len(w.Avoid)))
		for _, id := range w.Avoid {
			b = appendText(b, string(id))
		}

		places[i] = fsm.Place{Stream: w.Stream, Holder: holder, Publish: w.Publish}
	}

	return fsm.AppendBatch(b, fsm.FirstVersion, time.Time{}, places)
}

func readWants(b []byte) (holder fsm.Holder, wants []lb.Want, err error) {
	r := reader{b: b}
	count := r.count(maxBatch)
	wants = make([]lb.Want, count)
	for i := range wants {
		wants[i].Protocol = lb.Protocol(r.byte())
		for range r.count(len(r.b)) {
			wants[i].Avoid = append(wants[i].Avoid, lb.OriginID(r.text()))
		}
	}

	if r.bad {
		return holder, nil, errMalformed
	}

	_, places, err := fsm.DecodeBatch(r.b)
	if err != nil || len(places) != count {
		return holder, nil, errors.Join(errMalformed, err)
	}

	for i, c := range places {
		place, ok := c.(fsm.Place)
		if !ok {
			return holder, nil, errMalformed
		}

		holder = place.Holder
		wants[i].Stream = place.Stream
		wants[i].Publish = place.Publish
	}

	return holder, wants, nil
}

// appendPlaceResults encodes the reply: the log index that includes all results, then an error
// code per want. Code 0 is followed by the created flag and the generation, any other by the error
// text.
func appendPlaceResults(b []byte, index uint64, results []placeResult) []byte {
	b = binary.AppendUvarint(b, index)
	for _, p := range results {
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

	return b
}

func readPlaceResults(b []byte, count int) (index uint64, results []placeResult, err error) {
	r := reader{b: b}
	index = r.uint()
	results = make([]placeResult, count)
	for i := range results {
		p := &results[i]
		if code := r.byte(); code != 0 {
			p.err = &codedError{Code: code, Text: r.text()}
			continue
		}

		p.created = r.byte() == 1
		p.generation = r.uint()
	}

	if r.bad || len(r.b) > 0 {
		return 0, nil, errMalformed
	}

	return index, results, nil
}

// serveJSON is the leader's side of call.
func serveJSON[Request, Reply any](body []byte, handle func(Request) Reply) ([]byte, error) {
	var request Request
	if err := json.Unmarshal(body, &request); err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}

	return json.Marshal(handle(request))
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
