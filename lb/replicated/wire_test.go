package replicated

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"srsx/fsm"
	"srsx/lb"
)

func TestJSONMessagesKeepReleasedFieldNames(t *testing.T) {
	for want, message := range map[string]any{
		`{"Origin":"x","Most":3}`:                                       planRequest{"x", 3},
		`{"Refusal":{"Code":2,"Text":"full"},"Index":7}`:                registerReply{codedError{Code: 2, Text: "full"}, 7},
		`{"Ago":5,"Load":null}`:                                         beat{Ago: 5},
		`{"Holder":{"Peer":"","Epoch":0},"Beats":null,"Suspects":null}`: report{},
	} {
		if got, err := json.Marshal(message); err != nil || string(got) != want {
			t.Errorf("%T = %s, %v; want %s", message, got, err, want)
		}
	}
}

func TestErrorsKeepTheirMeaningBetweenPeers(t *testing.T) {
	for _, c := range []struct {
		cause error
		code  byte
		want  error
	}{
		{fsm.ErrNoCandidate, 1, lb.ErrNoOrigin},
		{fsm.ErrFull, 2, lb.ErrLimit},
		{fsm.ErrStale, 3, lb.ErrConflict},
		{fsm.ErrOriginDown, 3, lb.ErrConflict},
		{fsm.ErrDraining, 3, lb.ErrConflict},
		{fsm.ErrUnknownOrigin, 4, lb.ErrNotFound},
		{fsm.ErrUnknownStream, 4, lb.ErrNotFound},
		{lb.ErrDuplicateOrigin, 5, lb.ErrDuplicateOrigin},
		{lb.ErrUndecided, 6, lb.ErrUndecided},
	} {
		sent := translate(fmt.Errorf("place: %w", c.cause))
		encoded, _ := placeReply{results: []placeResult{{err: sent}}}.AppendBinary(nil)
		if !errors.Is(sent, c.cause) || !errors.Is(sent, c.want) || encoded[1] != c.code {
			t.Errorf("%v has code %d; want code %d, matching its cause and %v", sent, encoded[1], c.code, c.want)
		}
		var reply placeReply
		err := reply.UnmarshalBinary(encoded)
		got := reply.results
		if err != nil || !errors.Is(got[0].err, c.want) || got[0].err.Error() != sent.Error() {
			t.Errorf("%v arrived as %v, %v; want it to match %v", sent, got, err, c.want)
		}
	}
}
