package node

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"srsx/fsm"
)

func newTestMachine() *machine { return newMachine(nopObserver{}, slog.New(slog.DiscardHandler)) }

func commandEntry(index uint64) *raft.Log {
	data := fsm.AppendBatch(nil, time.UnixMilli(1), []fsm.Command{fsm.Forget{}})
	return &raft.Log{Index: index, Term: 1, Data: data}
}

func TestReplayedEntriesAreAppliedOnce(t *testing.T) {
	m := newTestMachine()
	for _, index := range []uint64{1, 2, 1, 2, 3} {
		m.apply(commandEntry(index))
	}
	if got := m.state.Sequence(); got != 3 {
		t.Errorf("%d commands applied; want 3", got)
	}
}

func TestResultsAreRecordedUntilStop(t *testing.T) {
	m := newTestMachine()
	r := &recorder{}
	m.apply(commandEntry(1))
	stop := m.record(r)
	m.apply(commandEntry(2))
	stop()
	m.apply(commandEntry(3))
	if results, err := r.resultsAt(location{index: 2}, 1); err != nil || len(results) != 1 {
		t.Errorf("resultsAt(2) = %v, %v; want one result", results, err)
	}
	for _, at := range []location{{index: 1}, {index: 3}, {index: 2, offset: 1}, {index: 2, offset: -1}} {
		if _, err := r.resultsAt(at, 1); !errors.Is(err, ErrUnknownOutcome) {
			t.Errorf("resultsAt(%+v) = %v; want ErrUnknownOutcome", at, err)
		}
	}
}

func TestRecordedResultsAreBounded(t *testing.T) {
	r := &recorder{}
	quarter := make([]fsm.Result, maxRecorded/4)
	for i := range uint64(10) {
		r.add(i+1, quarter)
	}
	if r.count > maxRecorded || len(r.entries) != 4 {
		t.Errorf("%d results of %d entries; want at most %d", r.count, len(r.entries), maxRecorded)
	}
	if _, err := r.resultsAt(location{index: 10}, 1); err != nil {
		t.Errorf("newest entry: %v", err)
	}
}

func TestAwaitReturnsAtItsIndexOrAtAHalt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestMachine()
		for index := range uint64(100) {
			go func() {
				if err := m.await(t.Context(), index); (index < 50 && err != nil) || (index >= 50 && !errors.Is(err, ErrHalted)) {
					t.Errorf("Await(%d) = %v", index, err)
				}
			}()
		}
		for _, entry := range []*raft.Log{commandEntry(49), {Index: 50}} {
			synctest.Wait()
			m.apply(entry)
		}
		synctest.Wait()
	})
}

func TestTransferIsNotTriedTwiceInATerm(t *testing.T) {
	var tr leaderTransfer
	tr.failed.Store(attempt{1, "a"}, nil)
	if tr.mayTry(1, "a") || !tr.mayTry(1, "b") {
		t.Error("a failed transfer may be tried again in its term, or bars others")
	}
	if !tr.mayTry(2, "a") {
		t.Error("a failed transfer bars the next term")
	}
}

func TestConfigurationsCountTowardsTheNextSnapshot(t *testing.T) {
	m := newTestMachine()
	m.Apply(&raft.Log{Index: 1, Type: raft.LogConfiguration, Data: make([]byte, 1000)})
	if got := m.bytes.Load(); got != 1000 {
		t.Errorf("the machine counts %d bytes; want 1000", got)
	}
}
