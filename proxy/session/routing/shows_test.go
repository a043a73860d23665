package routing_test

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"srsx/fsm"
	"srsx/lb"
	"srsx/proxy/gate/show"
	"srsx/test/kit/grouptest"
)

// undecidedStore is that of a peer without a majority.
type undecidedStore struct{ lb.Store }

func (undecidedStore) Tables() lb.Tables { return fsm.NewTables() }

func (undecidedStore) WriteItems(context.Context, ...lb.ItemWrite) error { return lb.ErrUndecided }

// flakyStore takes no row while it is down.
type flakyStore struct {
	lb.Store

	isDown atomic.Bool
}

func (s *flakyStore) WriteItems(ctx context.Context, writes ...lb.ItemWrite) error {
	if s.isDown.Load() {
		return lb.ErrUndecided
	}

	return s.Store.WriteItems(ctx, writes...)
}

type allGuarded struct{}

func (allGuarded) IsGuarded(lb.Stream) bool { return true }

func TestShowsBeginWithoutAMajority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var registers []*show.Register
		for _, peer := range grouptest.Mesh("a", "b") {
			registers = append(registers, show.NewRegister(undecidedStore{}, peer, allGuarded{}, slog.New(slog.DiscardHandler)))
		}

		var last show.ID
		for _, encodersPeer := range registers {
			encodersPeer.Begin(t.Context(), stream, "")

			begun := registers[0].Latest(stream).ID
			if begun == "" || begun != registers[1].Latest(stream).ID || (last != "" && !last.Precedes(begun)) {
				t.Fatalf("after the show %q, the peers have %q and %q", last, begun, registers[1].Latest(stream).ID)
			}

			last = begun
		}
	})
}
