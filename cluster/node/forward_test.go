package node

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"time"

	"srsx/fsm"
	"srsx/fsm/wire"
)

func FuzzProposalsOfAPeer(f *testing.F) {
	f.Add([]byte{})
	f.Add(encodeProposals(encode([]fsm.Command{fsm.Forget{}, fsm.Ready{ID: "a"}, fsm.PeerGone{}}, 1)))
	f.Add(encodeProposals(encode([]fsm.Command{fsm.Forget{}, fsm.Ready{ID: "a"}}, 1<<10)))
	f.Add(encodeProposals(encode([]fsm.Command{fsm.Place{}, fsm.Place{Publish: true}}, 1<<10)))
	f.Fuzz(func(t *testing.T, request []byte) {
		proposals, err := decodeProposals(request)
		if err != nil {
			return
		}
		again, err := decodeProposals(encodeProposals(proposals))
		if err != nil || len(again) != len(proposals) {
			t.Fatalf("round trip failed: %v", err)
		}
		commands := 0
		for i, p := range proposals {
			commands += p.count
			if !bytes.Equal(p.encoded, again[i].encoded) || p.count != again[i].count || !p.forwarded {
				t.Fatalf("proposal %d is %+v, then %+v", i, p, again[i])
			}
		}
		// Every peer must be able to decode an accepted proposal.
		if _, read, err := fsm.DecodeBatch(encodeEntry(time.UnixMilli(1), proposals)); err != nil || len(read) != commands {
			t.Fatalf("DecodeBatch = %d commands, %v; want %d", len(read), err, commands)
		}
	})
}

func TestErrorsKeepTheirMeaningOnTheWire(t *testing.T) {
	for _, known := range append(wireErrors(), errors.New("something else")) {
		err := remoteErr(&wire.Reader{Rest: appendError(nil, known)})
		if err == nil || err.Error() != known.Error() {
			t.Errorf("%v arrives as %v", known, err)
		}
		if is := errors.Is(err, known); is == (known.Error() == "something else") {
			t.Errorf("%v arrives as %v, which matches: %t", known, err, is)
		}
	}
	if err := remoteErr(&wire.Reader{Rest: appendError(nil, nil)}); err != nil {
		t.Errorf("no error arrives as %v", err)
	}
	for _, cut := range [][]byte{nil, {1}, {1, 200, 'x'}, {250}} {
		if err := remoteErr(&wire.Reader{Rest: cut}); err == nil {
			t.Errorf("%v is read as no error", cut)
		}
	}
}

// fixedReply is an RPC that gives the same reply to every call.
type fixedReply struct {
	RPC

	reply string
}

func (r fixedReply) Call(context.Context, string, byte, []byte) ([]byte, error) {
	return []byte(r.reply), nil
}

// The last release sends and expects two numbers before the answer.
func TestAnswerFormatIsFixed(t *testing.T) {
	a := &asker{&core{raft: &fakeLeader{}, machine: newTestMachine()}}
	a.leaders = &leaderTracker{core: a.core, current: Leadership{Leader: "self", Established: true}}
	a.config.Answer = func(context.Context, string, []byte) ([]byte, error) { return []byte("answer"), nil }
	if reply, err := a.handleAsk(t.Context(), "follower", nil); err != nil || string(reply) != "\x00\x00\x00answer" {
		t.Errorf("reply = %q, %v; want three zeros and the answer", reply, err)
	}
	a.rpc = fixedReply{reply: "\x00\x81\x01\x03answer"}
	if answer, err := a.send(t.Context(), "leader", nil); err != nil || string(answer) != "answer" {
		t.Errorf("answer after other numbers = %q, %v", answer, err)
	}
	a.rpc = fixedReply{reply: "\x00\x01"}
	if _, err := a.send(t.Context(), "leader", nil); !errors.Is(err, wire.ErrMalformed) {
		t.Errorf("truncated answer = %v; want %v", err, wire.ErrMalformed)
	}
}
