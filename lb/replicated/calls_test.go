package replicated

import (
	"context"
	"errors"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/lb"
	"srsx/lb/group"
)

// exchange asks a leader that has a fixed reply, and returns what was sent.
func exchange[Q, A any](ctx context.Context, call group.Call[Q, A], question Q, reply string) (sent string, answer A, err error) {
	answer, err = call.AskVia(ctx, func(_ context.Context, message []byte) ([]byte, error) {
		sent = string(message)
		return []byte(reply), nil
	}, question)

	return sent, answer, err
}

func questionOf[Q, A any](ctx context.Context, call group.Call[Q, A], question Q) string {
	sent, _, _ := exchange(ctx, call, question, "")
	return sent
}

func TestQuestionsKeepTheirBytes(t *testing.T) {
	ctx := t.Context()
	holder := fsm.Holder{Peer: "a", Epoch: 1}
	w := lb.Want{Stream: lb.Stream{Name: "s"}, Avoid: []lb.OriginID{"x"}}
	places := string(fsm.AppendBatch(nil, time.Time{}, []fsm.Command{fsm.Place{Stream: w.Stream, Holder: holder}}))

	for _, c := range []struct{ got, want string }{
		{questionOf(ctx, callPlace, placeRequest{holder, []lb.Want{w}}), "\x01\x01\x00\x01\x01x" + places},
		{questionOf(ctx, callEndings, nil), "\x06null"},
		{questionOf(ctx, callMoves, moveRequest{}), "\x07" + `{"Needs":null,"Fixed":null}`},
		{questionOf(ctx, callFixed, fixedReport{}), "\x11" + `{"Peer":"","Streams":null}`},
		{questionOf(ctx, callCapacity, nil), "\x12null"},
		{questionOf(ctx, callRebalance, rebalanceRequest{}), "\x13" + `{"MaxMoves":0,"Start":false}`},
		{questionOf(ctx, callProgress, progressRequest{}), "\x14" + `{"Cancel":false}`},
	} {
		if c.got != c.want {
			t.Errorf("sent %q; want %q", c.got, c.want)
		}
	}
}

func TestReplyToPlaceIsReadWholeOrRefused(t *testing.T) {
	const reply = "\x09" + "\x00\x01\x07" + "\x02\x04full"

	_, got, err := exchange(t.Context(), callPlace, placeRequest{}, reply)
	if err != nil || got.index != 9 || len(got.results) != 2 {
		t.Fatalf("read %+v, %v; want two results at index 9", got, err)
	}

	if got.results[0] != (placeResult{generation: 7, created: true}) || !errors.Is(got.results[1].err, lb.ErrLimit) {
		t.Errorf("results = %+v; want the new generation 7, and a limit", got.results)
	}

	for _, broken := range []string{"", reply[:3], reply[:len(reply)-1], reply + "\x00"} {
		if _, _, err := exchange(t.Context(), callPlace, placeRequest{}, broken); !errors.Is(err, group.ErrMalformed) {
			t.Errorf("reading %q: %v; want %v", broken, err, group.ErrMalformed)
		}
	}
}
